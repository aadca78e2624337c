package disk

import (
	"sync/atomic"

	"apiproxy.internal/dataplane/internal/datadir"
	"apiproxy.internal/dataplane/internal/telemetry/logs"
	"apiproxy.internal/shared/status"
)

// logFailureChecks is the number of checks during which the status lists a failed write of a log.
const logFailureChecks = 5

// Monitor holds the results of Check, so that reports never wait for a disk.
type Monitor struct {
	Dir    *datadir.Dir
	Logs   *logs.Logs
	LogDir string
	Clock  func() int64

	problems                   logs.Throttle
	isLow, dataFails, logFails atomic.Bool
	isMeasuring                atomic.Bool

	// Only Check uses these.
	droppedLines  uint64 // The logs had dropped this many lines at the previous check.
	logChecksLeft int    // logFails stays set for this many checks.
}

// String is the value of wire.Stats.Disk.
func (m *Monitor) String() string {
	switch {
	case m.dataFails.Load():
		return status.DiskFailing
	case m.isLow.Load(): // Logs pause on a nearly full disk, so the cause is reported instead.
		return status.DiskLow
	case m.logFails.Load():
		return status.DiskFailing
	}
	return ""
}

// Check updates the results, and is called every second.
func (m *Monitor) Check() {
	m.dataFails.Store(m.Dir.CheckFailing())

	// A log keeps its last error until its next line, so only new losses count.
	dropped := m.Logs.Dropped()
	m.logChecksLeft = max(m.logChecksLeft-1, 0)
	if dropped > m.droppedLines && m.Logs.HasWriteError() && !m.isLow.Load() {
		m.logChecksLeft = logFailureChecks
	}
	m.droppedLines = dropped
	m.logFails.Store(m.logChecksLeft > 0)

	if m.isMeasuring.CompareAndSwap(false, true) {
		go func() { // A log disk that hangs must not stop the housekeeping.
			defer m.isMeasuring.Store(false)
			m.isLow.Store(m.Dir.LeastFree(m.LogDir) < status.LowDiskBytes)
		}()
	}
}

// LogProblem logs a problem of the data directory, but not each repetition.
func (m *Monitor) LogProblem(p datadir.Problem) {
	skipped, due := m.problems.Count(p.File+p.Consequence, m.Clock())
	if !due {
		return
	}
	log := m.Logs.Logger.With("file", p.File, "cause", p.Cause.String(), "consequence", p.Consequence, "error", p.Err.Error(), "similar_before", skipped)
	if p.Cause == datadir.Damaged {
		log.Error("a file of the data directory is damaged")
		return
	}
	log.Error("cannot write a file of the data directory; check --data-dir")
}
