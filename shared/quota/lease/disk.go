package lease

import "apiproxy.internal/shared/quota"

// A period's units must be recorded on disk before they are spent, and a disk can be slow. A request
// that waits only for this node's own disk is served late rather than refused.

const (
	// maxDiskWait bounds that wait.
	maxDiskWait = 10 * quota.Second
	// betweenWrites is how long a request waits for the next write to begin.
	betweenWrites = quota.Second / 10
)

// BeginWrite says that the node is writing the file in which it reserves the period's units.
func (p *Period) BeginWrite() { p.queue.writes.Add(1) }

// EndWrite follows BeginWrite, whether or not the write has succeeded.
func (p *Period) EndWrite() { p.queue.writes.Add(1) }

// IsWriting reports whether the window is a period between BeginWrite and EndWrite.
func (w *Window) IsWriting() bool { return w.period != nil && w.period.queue.writes.Load()%2 == 1 }

// awaitDisk extends an expired wait if a write is running, or has run since the last call.
func (a *Ask) awaitDisk(now int64) {
	writes := a.queue.writes.Load()
	busy := writes%2 == 1 || writes != a.writes
	a.writes = writes
	if busy && now >= a.until && now < a.began+maxDiskWait {
		a.until = now + betweenWrites
	}
}
