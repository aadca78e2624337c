package lease

import (
	"sync"

	"apiproxy.internal/shared/quota"
)

// Sockets counts a node's WebSockets by provider, and holds them to its shares of
// max_connections. Safe for simultaneous use.
type Sockets struct {
	urge func() // asks for a report; nil = the node is standalone and has the whole limit

	mu  sync.Mutex
	all map[string]*socketCount
}

type socketCount struct {
	quota.SocketReport
	full    bool
	changed chan struct{} // closed when there may be room; nil = nobody waits
}

// NewSockets has no shares yet. urge must not block; it is nil for a standalone node.
func NewSockets(urge func()) *Sockets { return &Sockets{urge: urge, all: map[string]*socketCount{}} }

func (s *Sockets) of(provider string) *socketCount {
	if s.all[provider] == nil {
		s.all[provider] = new(socketCount)
	}
	return s.all[provider]
}

func (c *socketCount) wake() {
	if c.changed != nil {
		close(c.changed)
		c.changed = nil
	}
}

func (s *Sockets) tell() {
	if s.urge != nil {
		s.urge()
	}
}

// Take counts one more socket and returns nil, or returns a channel that is closed when it is
// worth asking again. most is max_connections, or 0. waiting says that the handshake has been
// refused before: it counts as demand until Take succeeds or GiveUp is called. full says that
// only the end of a socket can make room.
func (s *Sockets) Take(provider string, most int, waiting bool) (again <-chan struct{}, full bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.of(provider)
	if most == 0 || c.Open < most && (s.urge == nil || c.Open < c.Share) {
		c.Open++
		if waiting {
			c.Want--
		}
		return nil, false
	}
	if !waiting {
		c.Want++
		c.full = c.full && c.Want > 1 // else it is old news
		s.tell()
	}
	if c.changed == nil {
		c.changed = make(chan struct{})
	}
	return c.changed, c.full || c.Open >= most
}

// GiveUp ends the wait of a handshake.
func (s *Sockets) GiveUp(provider string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.of(provider).Want--
}

// Release ends what Take has counted.
func (s *Sockets) Release(provider string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.of(provider)
	c.Open--
	c.wake()
}

// Report is for the next report; nil if there is nothing to say.
func (s *Sockets) Report() (said map[string]quota.SocketReport) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for provider, c := range s.all {
		if c.SocketReport == (quota.SocketReport{}) {
			continue
		}
		if said == nil {
			said = map[string]quota.SocketReport{}
		}
		said[provider] = c.SocketReport
	}
	return said
}

// Apply takes in the response to the report that was sent at nonce, unless a later one came first.
func (s *Sockets) Apply(nonce int64, shares map[string]quota.SocketShare) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for provider, told := range shares {
		c := s.of(provider)
		if nonce <= c.Stamp {
			continue
		}
		if told.Share < c.Share {
			s.tell() // another node may be waiting for the difference
		}
		c.Share, c.full, c.Stamp = told.Share, told.Full, nonce
		c.wake()
	}
}
