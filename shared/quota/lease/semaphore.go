package lease

import (
	"cmp"
	"sync/atomic"

	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/limit"
)

// A provider may accept only a few requests at a time (max_concurrent). The leader divides that number among the
// nodes. A request that finds the node's share in use waits in a queue, as it does for quota.

const (
	// ShareWait is how long a handshake, or a request without max_wait, waits for the leader to move a share.
	ShareWait = 2 * quota.Second
	// FullWait replaces ShareWait if the leader says that the whole limit is in use. The leader may not know yet of
	// a request that has just ended.
	FullWait = quota.Second / 4
	// maxYield is how long the node leaves its share to other nodes when a response asks for that, counted from the
	// sending of the report. So a slow or dead leader stops no requests.
	maxYield = quota.Second / 4
	// HasLongWaits is true for waitMemory after a wait of at least longWait. The statistics of waits may include it
	// for that long.
	longWait   = quota.Second / 2
	waitMemory = 70 * quota.Second
)

// Semaphore is a node's part of a limit on open requests or WebSockets. It is safe for concurrent use.
type Semaphore struct {
	all *Sockets
	// See AcquiredAt and HasLongWaits.
	acquiredAt, longWaitsUntil atomic.Int64
	// queue has the waiting requests. Its lock guards the fields below.
	queue queue
	// state is the node's report, except that Want counts only waiting WebSocket handshakes. Open can exceed Share,
	// because a smaller share ends no request or socket.
	state quota.SocketReport
	// limit is max_concurrent, or 0 once the setting is removed.
	limit int
	// prefersAvailability says that the node uses an equal part of limit while it has no leader.
	prefersAvailability bool
	// full and yields are those of the newest quota.SocketShare.
	full, yields bool
	// changed is closed when there may be room. It is nil while no handshake waits for it.
	changed chan struct{}
}

// Configure sets the limit of the whole cluster. With 0, all waiting requests proceed.
func (c *Semaphore) Configure(now int64, most int, prefersAvailability bool) {
	c.queue.mu.Lock()
	c.limit, c.prefersAvailability = most, prefersAvailability
	c.queue.mu.Unlock()
	c.queue.serve(now)
}

// room is how many more the node may open under a limit of most, which is 0 if there is none.
func (c *Semaphore) room(most int) int {
	switch {
	case most == 0:
		return quota.MaxSockets
	case c.all.isStandalone():
		return most - c.state.Open
	}
	return min(most, c.state.Share) - c.state.Open
}

// yieldLeft is how long the node still leaves its share to the requests of other nodes.
func (c *Semaphore) yieldLeft(now int64) int64 {
	if !c.yields {
		return 0
	}
	return max(c.state.Stamp+maxYield-now, 0)
}

// TryAcquire counts one more open request, unless that would exceed the share or overtake a waiting request.
func (c *Semaphore) TryAcquire(now int64) bool {
	c.queue.mu.Lock()
	defer c.queue.mu.Unlock()
	if c.queue.asks.Len() > 0 || c.level(now) == 0 {
		return false
	}
	c.grant(now, 1)
	return true
}

// AcquiredAt is when a request last acquired the semaphore.
func (c *Semaphore) AcquiredAt() int64 { return c.acquiredAt.Load() }

// Queue lets a request wait that TryAcquire has refused. Call EndWait afterwards. A request without a deadline
// waits only for a larger share from the leader, and the result is nil if none can come.
func (c *Semaphore) Queue(now int64, t Turn) *Ask {
	c.queue.mu.Lock()
	// If no request waits, full is left over from an earlier queue, and may be out of date.
	c.full = c.full && c.queue.asks.Len() > 0
	shareMayGrow := c.all.hasLeader(now) && !c.isFull(now)
	leaderNeedsReport := !c.full || t.Rank > c.firstRank()
	c.queue.mu.Unlock()
	if t.Deadline == 0 && !shareMayGrow {
		return nil
	}
	t.Arrived -= int64(t.Rank) * rankStep
	a := c.queue.enter(now, 1, limit.Decision{}, t, cmp.Or(t.Deadline, now+ShareWait), 0)
	if leaderNeedsReport {
		c.all.reportSoon()
	}
	return a
}

// EndWait ends a wait that Queue began, and reports whether the request has acquired the semaphore.
func (c *Semaphore) EndWait(now int64, a *Ask) bool {
	if now-a.began >= longWait {
		c.longWaitsUntil.Store(now + waitMemory)
	}
	return a.End().OK
}

// HasLongWaits reports whether a request has waited long here in about the last minute.
func (c *Semaphore) HasLongWaits(now int64) bool { return now < c.longWaitsUntil.Load() }

// firstRank is the rank of the first waiting request, or 0 if there is none.
func (c *Semaphore) firstRank() int {
	if first := c.queue.asks.Front(); first != nil {
		return askAt(first).rank
	}
	return 0
}

// Release counts one open request less, and passes its part of the share to the first waiting one.
func (c *Semaphore) Release(now int64) {
	c.queue.mu.Lock()
	defer c.queue.mu.Unlock()
	before := c.state.Open
	c.state.Open--
	c.queue.serveLocked(now)
	othersWait := c.full && now < c.state.Stamp+maxYield
	if othersWait && c.state.Open < before {
		c.all.reportSoon()
	}
}

// isFull reports whether the whole limit is known to be in use, and not only this node's share.
func (c *Semaphore) isFull(now int64) bool {
	return c.all.isStandalone() || c.state.Open >= c.limit || (c.full && c.all.hasLeader(now))
}

// State returns the node's open requests, how many more it may open at once, and whether the whole limit is known
// to be in use.
func (c *Semaphore) State(now int64) (open, room int64, isFull bool) {
	c.queue.mu.Lock()
	defer c.queue.mu.Unlock()
	return int64(c.state.Open), c.level(now), c.isFull(now)
}

// level, grant, due and spare implement source. Each request costs 1.
func (c *Semaphore) level(now int64) int64 {
	if c.yieldLeft(now) > 0 {
		return 0
	}
	if c.prefersAvailability && c.limit > 0 && !c.all.isStandalone() && !c.all.hasLeader(now) {
		return max(c.equalPart()-int64(c.state.Open), 0)
	}
	return int64(max(c.room(c.limit), 0))
}

// equalPart is the node's share while it has no leader. Its last share would keep the division of the moment when
// the outage began, although demand moves. A node that has never heard a leader does not know the size of the
// cluster, and opens one request.
func (c *Semaphore) equalPart() int64 {
	nodes := cmp.Or(c.all.nodes.Load(), quota.MaxSockets)
	return max(int64(c.limit)/nodes, 1)
}

func (c *Semaphore) grant(now, _ int64) (Charge, limit.Decision) {
	c.acquiredAt.Store(now)
	c.state.Open++
	return Charge{}, limit.Decision{OK: true}
}

func (c *Semaphore) due(now, _ int64) int64 {
	if left := c.yieldLeft(now); left > 0 {
		return left
	}
	if c.prefersAvailability && c.all.hasLeader(now) { // When the leader falls silent, level changes to equalPart.
		return c.all.heardAt.Load() + quota.Fresh - now
	}
	return limit.Never
}
