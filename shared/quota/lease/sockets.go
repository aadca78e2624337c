package lease

import (
	"sync"
	"sync/atomic"

	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/limit"
)

// Sockets enforces max_connections and max_concurrent across the cluster: it counts a node's WebSockets and
// open requests, and limits them to the shares that the leader grants. It is safe for concurrent use.
type Sockets struct {
	// requestReport asks for a report to the leader. It is nil on a standalone node, which has
	// the whole limit.
	requestReport func()
	// heardAt is the send time of the newest report that has got a response.
	heardAt atomic.Int64
	// nodes is the size of the cluster by that response; 0 = none has come.
	nodes atomic.Int64

	mu sync.Mutex
	// all is keyed by provider for WebSockets, and by config.ConcurrencyLimit for requests.
	all map[string]*Semaphore
}

// NewSockets returns counts without any shares. requestReport must not block, and is nil on a
// standalone node.
func NewSockets(requestReport func()) *Sockets {
	return &Sockets{requestReport: requestReport, all: map[string]*Semaphore{}}
}

// Semaphore returns the semaphore of that name, and creates it if need be.
func (s *Sockets) Semaphore(name string) *Semaphore {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.all[name] == nil {
		s.all[name] = &Semaphore{all: s}
		s.all[name].queue.source = s.all[name]
	}
	return s.all[name]
}

func (c *Semaphore) wake() {
	if c.changed != nil {
		close(c.changed)
		c.changed = nil
	}
}

func (s *Sockets) isStandalone() bool { return s.requestReport == nil }

func (s *Sockets) hasLeader(now int64) bool { return now-s.heardAt.Load() < quota.Fresh }

func (s *Sockets) reportSoon() {
	if s.requestReport != nil {
		s.requestReport()
	}
}

// Take counts one more socket and returns nil. If there is no room, it returns a channel that is
// closed when it is worth trying again. The handshake then counts as demand until Take succeeds or
// GiveUp is called, and passes waiting as true in later calls.
//
// maxConnections is 0 if there is no limit. full says that only the end of a socket can make room.
func (s *Sockets) Take(provider string, maxConnections int, waiting bool) (again <-chan struct{}, full bool) {
	c := s.Semaphore(provider)
	c.queue.mu.Lock()
	defer c.queue.mu.Unlock()
	if c.room(maxConnections) > 0 {
		c.state.Open++
		if waiting {
			c.state.Want--
		}
		return nil, false
	}
	if !waiting {
		c.state.Want++
		// If no other handshake waits, full is left over from an earlier wait, and may be out of date.
		c.full = c.full && c.state.Want > 1
		s.reportSoon()
	}
	if c.changed == nil {
		c.changed = make(chan struct{})
	}
	return c.changed, c.full || c.state.Open >= maxConnections
}

// GiveUp ends the wait of a handshake.
func (s *Sockets) GiveUp(provider string) {
	c := s.Semaphore(provider)
	c.queue.mu.Lock()
	defer c.queue.mu.Unlock()
	c.state.Want--
}

// Release counts one socket less.
func (s *Sockets) Release(provider string) {
	c := s.Semaphore(provider)
	c.queue.mu.Lock()
	defer c.queue.mu.Unlock()
	c.state.Open--
	c.wake()
}

// Report returns the counts for the next report, or nil if all are zero.
func (s *Sockets) Report() (reports map[string]quota.SocketReport) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for name, c := range s.all {
		r := c.report()
		if r == (quota.SocketReport{}) {
			continue
		}
		if reports == nil {
			reports = map[string]quota.SocketReport{}
		}
		reports[name] = r
	}
	return reports
}

func (c *Semaphore) report() quota.SocketReport {
	c.queue.mu.Lock()
	defer c.queue.mu.Unlock()
	r := c.state
	r.Want, r.Rank = r.Want+c.queue.asks.Len(), c.firstRank()
	return r
}

// Apply applies the leader's response to a report, unless the response to a later report has arrived
// first.
func (s *Sockets) Apply(now, sentAt int64, nodes int, shares map[string]quota.SocketShare) {
	s.nodes.Store(int64(nodes))
	s.heardAt.Store(max(s.heardAt.Load(), sentAt))
	for name, share := range shares {
		c := s.Semaphore(name)
		isNewest := c.setShare(sentAt, share)
		c.queue.serve(now)
		// The whole limit is in use, so refuse the waiting requests, except those that have a deadline or began to
		// wait within FullWait.
		if isNewest && share.Full {
			c.queue.refuse(0, 1, limit.Never, sentAt-FullWait)
		}
	}
}

func (c *Semaphore) setShare(sentAt int64, share quota.SocketShare) (isNewest bool) {
	c.queue.mu.Lock()
	defer c.queue.mu.Unlock()
	if sentAt <= c.state.Stamp {
		return false
	}
	if share.Share < c.state.Share {
		c.all.reportSoon() // Another node may be waiting for the difference.
	}
	c.state.Share, c.state.Stamp, c.full, c.yields = share.Share, sentAt, share.Full, share.Yield
	c.wake()
	return true
}
