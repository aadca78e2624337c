package chain

import (
	"slices"

	"apiproxy.internal/dataplane/internal/chain/serving"
	"apiproxy.internal/shared/wire"
)

// Package serving decides which upstream gets the reads of a chain. This file gives it a lock and the other nodes.

// WithOrder calls f with the state of the upstreams. It returns the requests that this has made necessary, and a
// channel that is closed after the next report or takeover.
func (c *Chain) WithOrder(now int64, f func(*serving.State)) (requests []serving.Request, news <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	before := c.order.Term()
	f(&c.order)
	if c.order.Term() != before {
		c.publishTerm(now)
		c.wake()
	}
	return c.order.TakeRequests(now), c.changed
}

// Serving names the upstream that gets the reads at the head.
func (c *Chain) Serving() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.order.Serving()
}

// IsAheadOfOthers is that of serving.State.
func (c *Chain) IsAheadOfOthers(now int64, block uint64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.order.IsAheadOfOthers(now, block)
}

// Review counts a request, and returns the requests for reports that are due. See serving.State.Review.
func (c *Chain) Review(now int64, order []string) []serving.Request {
	c.mu.Lock()
	defer c.mu.Unlock()
	name := c.order.Serving()
	c.order.Review(now, order, slices.Contains(c.stalls.Stalled(now), name))
	if c.stalls.BeginCheck(now, name) {
		c.order.Check(now)
	}
	return c.order.TakeRequests(now)
}

func (c *Chain) wake() {
	close(c.changed)
	c.changed = make(chan struct{})
}

// useUpstreams follows a change of the settings or of a chain id.
func (c *Chain) useUpstreams(now int64) {
	usable, slot := c.settings.Upstreams, int64(0)
	if slices.ContainsFunc(usable, c.isWrongChain) {
		usable = slices.DeleteFunc(slices.Clone(usable), c.isWrongChain)
	}
	for _, name := range usable {
		slot = max(slot, slotSeconds[c.upstream(name).chainID]*second)
	}
	c.order.Use(now, usable, slot)
}

func (c *Chain) publishTerm(now int64) {
	if news, isDue := c.takeTerm(now); isDue {
		c.set.publish(news)
	}
}

func (c *Chain) takeTerm(now int64) (news wire.ChainNews, isDue bool) {
	t, isDue := c.order.TakeTerm(now)
	return wire.ChainNews{Chain: c.id, Term: wire.Term{Began: t.Began, Serving: t.Serving, Former: t.Former, Reason: string(t.Reason)}}, isDue
}

func (c *Chain) receiveTerm(now int64, t wire.Term) {
	if t.Began != 0 {
		c.order.HearTerm(now, serving.Term{Began: t.Began, Serving: t.Serving, Former: t.Former, Reason: serving.Reason(t.Reason)})
		c.wake()
	}
}

// SparesBehind names the upstreams of a provider for whose blocks a read has waited in vain within the last minute.
func (s *Set) SparesBehind(now int64, provider string) []string {
	return s.collect(provider, func(c *Chain) []string { return c.order.Behind(now) })
}
