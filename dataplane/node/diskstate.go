package node

import (
	"sync/atomic"

	"apiproxy.internal/shared/status"
)

// logFailureChecks is for how many checks a failed write of a log stays in the status.
const logFailureChecks = 5

// diskState holds the results of checkDisks, so that reports never wait for a disk.
type diskState struct {
	isLow, dataFails, logFails atomic.Bool
	isMeasuring                atomic.Bool

	// Only checkDisks uses these.
	droppedLines  uint64
	logChecksLeft int
}

// String is the value of wire.Stats.Disk.
func (d *diskState) String() string {
	switch {
	case d.dataFails.Load():
		return status.DiskFailing
	case d.isLow.Load(): // This also explains a log that has paused.
		return status.DiskLow
	case d.logFails.Load():
		return status.DiskFailing
	}
	return ""
}

// checkDisks is called every second.
func (n *Node) checkDisks() {
	d := &n.disks
	d.dataFails.Store(n.dir.CheckFailing())

	// A log keeps its last error until its next line, so only new losses count.
	dropped := n.logDropped()
	d.logChecksLeft = max(d.logChecksLeft-1, 0)
	if dropped > d.droppedLines && !d.isLow.Load() && (n.accessLog.Err() != nil || n.errorLog.Err() != nil) {
		d.logChecksLeft = logFailureChecks
	}
	d.droppedLines = dropped
	d.logFails.Store(d.logChecksLeft > 0)

	if d.isMeasuring.CompareAndSwap(false, true) {
		go func() { // A log disk that hangs must not stop the housekeeping.
			defer d.isMeasuring.Store(false)
			d.isLow.Store(n.dir.LeastFree(n.options.LogDir) < status.LowDiskBytes)
		}()
	}
}
