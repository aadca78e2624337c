package node

import (
	"sync/atomic"

	"apiproxy.internal/shared/status"
)

// logFailureChecks is the number of checks during which the status lists a failed write of a log.
const logFailureChecks = 5

// diskState holds the results of checkDisks, so that reports never wait for a disk.
type diskState struct {
	isLow, dataFails, logFails atomic.Bool
	isMeasuring                atomic.Bool

	// Only checkDisks uses these.
	droppedLines  uint64 // The logs had dropped this many lines at the previous check.
	logChecksLeft int    // logFails stays set for this many checks.
}

// String is the value of wire.Stats.Disk.
func (d *diskState) String() string {
	switch {
	case d.dataFails.Load():
		return status.DiskFailing
	case d.isLow.Load(): // Logs pause on a nearly full disk, so the cause is reported instead.
		return status.DiskLow
	case d.logFails.Load():
		return status.DiskFailing
	}
	return ""
}

// checkDisks updates the diskState, and is called every second.
func (n *Node) checkDisks() {
	d := &n.disks
	d.dataFails.Store(n.dir.CheckFailing())

	// A log keeps its last error until its next line, so only new losses count.
	dropped := n.logDropped()
	d.logChecksLeft = max(d.logChecksLeft-1, 0)
	hasWriteError := n.accessLog.Err() != nil || n.errorLog.Err() != nil
	if dropped > d.droppedLines && hasWriteError && !d.isLow.Load() {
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
