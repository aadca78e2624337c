package chain

import (
	"math"
	"slices"
	"sync"

	"apiproxy.internal/shared/wire"
)

// Set holds the chains of a node, at most wire.MaxChains: one that was not used for the longest
// time makes room, and its head is unknown again.
type Set struct {
	urge func() // asks for a report; nil = the node is on its own
	due  chan struct{}

	mu     sync.RWMutex // taken before a chain's
	chains map[uint64]*Chain

	telling sync.Mutex       // taken after a chain's
	news    []wire.ChainNews // Age holds the instant of the poll until it is reported
	polls   map[string]Polls // by provider, so that they outlast a chain
}

// NewSet makes an empty set. urge must not block; it is nil outside of a cluster.
func NewSet(urge func()) *Set {
	return &Set{urge: urge, due: make(chan struct{}, 1), chains: make(map[uint64]*Chain), polls: make(map[string]Polls)}
}

// Use returns the chain that a request is for.
func (s *Set) Use(now int64, id uint64, target []byte, settings Settings) *Chain {
	c := s.chain(now, id)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.requests++
	c.settings = settings
	if c.target == "" {
		c.target = string(target)
	}
	return c
}

func (s *Set) chain(now int64, id uint64) *Chain {
	s.mu.RLock()
	c := s.chains[id]
	s.mu.RUnlock()
	if c == nil {
		c = s.add(id)
	}
	c.used.Store(now)
	return c
}

func (s *Set) add(id uint64) *Chain {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c := s.chains[id]; c != nil {
		return c
	}
	if len(s.chains) >= wire.MaxChains {
		var oldest *Chain
		for _, c := range s.chains {
			if oldest == nil || c.used.Load() < oldest.used.Load() {
				oldest = c
			}
		}
		delete(s.chains, oldest.id)
	}
	c := &Chain{
		set: s, id: id, headAt: never, forkedAt: never, endedAt: never, lowestAt: never, resetAt: never,
		lagging: make(map[string]int64), named: make(map[string]uint64),
		canonical: canonical{confirmedAt: never, polledAt: never},
		polling:   polling{claimedAt: never, triedAt: never, finalAt: never},
	}
	s.chains[id] = c
	return c
}

func (s *Set) each(f func(c *Chain)) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, c := range s.chains {
		c.mu.Lock()
		f(c)
		c.mu.Unlock()
	}
}

// Signal delivers when Due should be called before its time.
func (s *Set) Signal() <-chan struct{} { return s.due }

func (s *Set) signal() {
	select {
	case s.due <- struct{}{}:
	default:
	}
}

// Due returns the chains whose Poll must be called now, and when to ask again; math.MaxInt64 = only
// after Signal.
func (s *Set) Due(now int64) (due []*Chain, next int64) {
	next = math.MaxInt64
	s.each(func(c *Chain) {
		if at := c.dueAt(now); at > now {
			next = min(next, at)
			return
		}
		c.busy = true
		due = append(due, c)
	})
	return due, next
}

func (s *Set) tell(news wire.ChainNews) {
	if s.urge == nil {
		return
	}
	s.telling.Lock()
	if len(s.news) == wire.MaxChainNews {
		s.news = slices.Delete(s.news, 0, 1)
	}
	s.news = append(s.news, news)
	s.telling.Unlock()
	s.urge()
}

// Report takes the news for the other nodes, and names the chains that this node would poll.
func (s *Set) Report(now int64) (news []wire.ChainNews, claims []uint64) {
	s.telling.Lock()
	news, s.news = s.news, nil
	s.telling.Unlock()
	for i := range news {
		if news[i].Lineage != nil {
			news[i].Age = max(now-news[i].Age, 0)
		}
	}
	s.each(func(c *Chain) {
		if c.wants(now) && now-c.claimedAt >= claimEvery {
			c.claimedAt = now
			claims = append(claims, c.id)
		}
	})
	slices.Sort(claims)
	return news, claims
}

// Hear takes in what the leader has relayed after this node's report of that instant. A poll's age
// counts from that report, so that a delay on the way does not make it look younger.
func (s *Set) Hear(now, reported int64, news []wire.ChainNews, pollers []wire.Poller) {
	for _, n := range news {
		c := s.chain(now, n.Chain)
		c.mu.Lock()
		if isLineage(n.Lineage) && n.Age >= 0 {
			c.confirm(now, reported-n.Age, n.Lineage, n.Final)
		} else if n.Seen.Number != 0 {
			c.sight(now, n.Seen, n.IsHead)
		}
		c.mu.Unlock()
	}
	for _, p := range pollers {
		c := s.chain(now, p.Chain)
		c.mu.Lock()
		c.yieldUntil = now + yieldFor
		if p.You {
			c.yieldUntil = now
			s.signal()
		}
		c.mu.Unlock()
	}
}
