// Package tally counts what callers have used of accounts by the rules of their plans, for
// the cluster's account of each day.
package tally

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"apiproxy.internal/dataplane/internal/metering/price"
	"apiproxy.internal/shared/config"
)

// Book has the tallies of a node since its start. It is safe for concurrent use.
type Book struct {
	mu sync.Mutex
	// all only grows: a tally outlives the configuration that made it.
	all []*Tally
	// shares has the shares of all tallies, in the order of their first use.
	shares []*Share
	// series is the id of the newest series.
	series uint64
}

// Tally counts the usage of one account through one provider. Amounts are in the units of the
// account's longest window. It is safe for concurrent use.
type Tally struct {
	book                          *Book
	provider, account, plan, unit string
	// names are the names of the plan's rules.
	names []string
	// callers is read without a lock, so the map is replaced and never changed.
	callers atomic.Pointer[map[string]*Share]
	// methods is replaced in the same way.
	methods atomic.Pointer[map[string]*method]
}

// Share is one caller's part of a tally.
type Share struct {
	tally  *Tally
	caller string
	// rules has the counts of each rule in tally.names, and one more for requests that match none.
	rules []counts
	// limited counts the requests that a limit has refused.
	limited atomic.Int64
	// sent is what reports have said about the share. The book's mutex guards it.
	sent series
}

type counts struct{ requests, charged, refused, saved, unpriced, moreCalls atomic.Int64 }

// Of is the tally of an account, the same one for the same names for ever. A provider without
// a plan has one with an empty plan.
func (b *Book) Of(provider, account, plan, unit string, rules []string) *Tally {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, t := range b.all {
		if t.provider == provider && t.account == account && t.plan == plan && t.unit == unit && slices.Equal(t.names, rules) {
			return t
		}
	}
	t := &Tally{book: b, provider: provider, account: account, plan: plan, unit: unit, names: rules}
	t.callers.Store(&map[string]*Share{})
	t.methods.Store(&map[string]*method{})
	b.all = append(b.all, t)
	return t
}

// For is the share of a caller; empty is config.Anonymous. Only a caller's first use allocates.
func (t *Tally) For(caller string) *Share {
	caller = cmp.Or(caller, config.Anonymous)
	if s := (*t.callers.Load())[caller]; s != nil {
		return s
	}
	return t.add(caller)
}

func (t *Tally) add(caller string) *Share {
	t.book.mu.Lock()
	defer t.book.mu.Unlock()
	callers := maps.Clone(*t.callers.Load())
	if callers[caller] == nil {
		callers[caller] = &Share{tally: t, caller: caller, rules: make([]counts, len(t.names)+1)}
		t.book.shares = append(t.book.shares, callers[caller])
		t.callers.Store(&callers)
	}
	return callers[caller]
}

func (s *Share) rule(i int) *counts { return &s.rules[min(i, len(s.rules)-1)] }

// Charge counts what an attempt has cost.
func (s *Share) Charge(parts *price.Parts, cost config.Units) {
	for i := range parts.Rules() {
		rule, part := parts.Part(i, cost)
		s.rule(rule).charged.Add(int64(part))
	}
}

// Close counts a request that is over, at the first of its rules, and each of its calls at its own. It adds what
// the request would have cost: refused where a quota was in the way, saved where the provider was not asked. One
// that was refused before it had a price counts where no rule fits.
func (s *Share) Close(parts *price.Parts, refused, saved config.Units) {
	if parts.Rules() == 0 {
		s.rule(price.NoRule).requests.Add(1)
	}
	for i := range parts.Rules() {
		rule, part := parts.Part(i, refused+saved)
		r := s.rule(rule)
		calls := int64(parts.Calls(i))
		if i == 0 {
			r.requests.Add(1)
			calls--
		}
		if calls > 0 {
			r.moreCalls.Add(calls)
		}
		if refused > 0 {
			r.refused.Add(int64(part))
		} else if saved > 0 {
			r.saved.Add(int64(part))
		}
	}
}

// Count is Charge and Close for a provider without a plan, where each attempt costs one unit.
func (s *Share) Count(attempts int, refused, saved bool) {
	r := s.rule(price.NoRule)
	r.requests.Add(1)
	switch {
	case attempts > 0:
		r.charged.Add(int64(attempts) * int64(config.Unit))
	case refused:
		r.refused.Add(int64(config.Unit))
	case saved:
		r.saved.Add(int64(config.Unit))
	}
}

// Unpriced counts a request that was sent although its rule cannot tell what it costs.
func (s *Share) Unpriced(rule int) { s.rule(rule).unpriced.Add(1) }

// Limited counts a request that any limit has refused.
func (s *Share) Limited() { s.limited.Add(1) }
