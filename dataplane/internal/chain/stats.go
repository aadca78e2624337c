package chain

import (
	"cmp"
	"slices"

	"apiproxy.internal/shared/wire"
)

// Polls counts what this node has requested for itself from a provider.
type Polls struct {
	Confirmed, Failed uint64
	// Requests and Units are the cost of those polls and of checks of the chain id. Units is as config.Units.
	Requests uint64
	Units    int64
}

// Stats describe a provider. The heights are those of its most requested chain: callers choose
// the targets, so those must not become labels. 0 = unknown.
type Stats struct {
	Head, Final uint64
	// HeadSince is when the node learned of the head.
	HeadSince int64
	// ConfirmedUntil is until when a poll vouches for it.
	ConfirmedUntil int64
	// WrongChain names the upstreams that are not used, for any target.
	WrongChain []string
	Serving    wire.Serving // empty without a spare, or if no upstream has shown a head
	Polls

	requests uint64
}

func (c *Chain) stats() Stats {
	s := Stats{Head: c.head.Number, Final: c.final, HeadSince: c.headRoseAt, ConfirmedUntil: never, requests: c.requests}
	if c.head == c.polledHead() {
		s.ConfirmedUntil = c.confirmedUntil()
	}
	if t, name := c.order.Term(), c.order.Serving(); name != "" && (t.Began != 0 || s.Head != 0 || c.order.HasHead()) {
		s.Serving = wire.Serving{Upstream: name, Place: slices.Index(c.settings.Upstreams, name) + 1, Reason: cmp.Or(string(t.Reason), "first"), Former: t.Former, Since: t.Began / 1e6}
	}
	for _, wrong := range c.wrongChains() {
		s.WrongChain = append(s.WrongChain, wrong.Upstream)
	}
	return s
}

// Stats has the heights of this chain, and the polls of its provider.
func (c *Chain) Stats() Stats {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.stats()
	c.set.newsMu.Lock()
	defer c.set.newsMu.Unlock()
	s.Polls = c.set.polls[c.settings.Provider]
	return s
}

// Stats are by provider, for those that this node has had calls for.
func (s *Set) Stats() map[string]Stats {
	all := make(map[string]Stats)
	s.each(func(c *Chain) {
		if c.requests == 0 {
			return
		}
		own, most := c.stats(), all[c.settings.Provider]
		wrong := slices.Compact(slices.Sorted(slices.Values(slices.Concat(own.WrongChain, most.WrongChain))))
		if own.requests > most.requests {
			most = own
		}
		most.WrongChain = wrong
		all[c.settings.Provider] = most
	})
	s.newsMu.Lock()
	defer s.newsMu.Unlock()
	for provider, polls := range s.polls {
		stats := all[provider]
		stats.Polls = polls
		all[provider] = stats
	}
	return all
}

// Serving is about the provider's chain that matters most. Only requests end a term, so idle chains are left out.
func (s *Set) Serving(now int64, provider string, order func(now int64, all []string, serving string) []string, picksMostLeft bool) (most wire.Serving) {
	s.each(func(c *Chain) {
		if own := c.stats().Serving; c.settings.Provider == provider && own.Place != 0 && now-c.requestedAt < 300*second {
			// A spent upstream fails its reports too, but is not preferred. A move between spares ends no failover.
			preferred := order(now, c.settings.Upstreams, own.Upstream)[0]
			if isPlanned := own.Reason == "preferred" && (picksMostLeft || own.Former == preferred); own.Since != 0 && preferred != own.Upstream && !isPlanned {
				own.Replaces = preferred
			}
			most = most.Or(own)
		}
	})
	return most
}

// send passes a request to the source, and counts its cost.
func (s *Set) send(source Source, r Request) Response {
	response := source(r)
	s.newsMu.Lock()
	defer s.newsMu.Unlock()
	polls := s.polls[r.Provider]
	if response.Sent {
		polls.Requests++
	}
	polls.Units += response.Units
	s.polls[r.Provider] = polls
	return response
}

func (s *Set) countPoll(provider string, confirmed bool) {
	s.newsMu.Lock()
	defer s.newsMu.Unlock()
	polls := s.polls[provider]
	if confirmed {
		polls.Confirmed++
	} else {
		polls.Failed++
	}
	s.polls[provider] = polls
}
