// Package tally counts what callers have used of accounts by the rules of their plans, for
// the cluster's account of each day.
package tally

import (
	"slices"
	"sync"
	"sync/atomic"

	"apiproxy.internal/dataplane/internal/protocol/price"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/wire"
)

// Book has the tallies of a node since its start. Safe for simultaneous use.
type Book struct {
	mu  sync.Mutex
	all []*Tally
}

// Tally is about an account as one provider uses it. Amounts are in the longest window.
// Safe for simultaneous use.
type Tally struct {
	provider, account, plan string
	names                   []string // of the rules
	rules                   [price.NoRule + 1]struct{ requests, charged, refused, saved atomic.Int64 }
}

// Of is the tally of an account, the same one for the same names for ever.
func (b *Book) Of(provider, account, plan string, rules []string) *Tally {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, t := range b.all {
		if t.provider == provider && t.account == account && t.plan == plan && slices.Equal(t.names, rules) {
			return t
		}
	}
	t := &Tally{provider: provider, account: account, plan: plan, names: rules}
	b.all = append(b.all, t)
	return t
}

// Charge counts what an attempt has cost.
func (t *Tally) Charge(parts *price.Parts, cost config.Units) {
	for i := range parts.Rules() {
		rule, part := parts.Part(i, cost)
		t.rules[rule].charged.Add(int64(part))
	}
}

// Close counts a request that is over, at the first of its rules, and what it would have
// cost: refused where a window was in the way, saved where the provider was not asked. One
// that was refused before it had a price counts where no rule fits.
func (t *Tally) Close(parts *price.Parts, refused, saved config.Units) {
	if parts.Rules() == 0 {
		t.rules[price.NoRule].requests.Add(1)
	}
	for i := range parts.Rules() {
		rule, part := parts.Part(i, refused+saved)
		r := &t.rules[rule]
		if i == 0 {
			r.requests.Add(1)
		}
		if refused > 0 {
			r.refused.Add(int64(part))
		} else {
			r.saved.Add(int64(part))
		}
	}
}

// Usage is what was counted since the start, as a report has it.
func (b *Book) Usage() (all []wire.Usage) {
	b.mu.Lock()
	defer b.mu.Unlock()
	places := map[wire.Usage]int{} // tallies of two versions of a plan may have a rule in common
	for _, t := range b.all {
		for rule := range t.rules {
			r := &t.rules[rule]
			amounts := wire.Amounts{Requests: r.requests.Load(), Charged: r.charged.Load(), Refused: r.refused.Load(), Saved: r.saved.Load()}
			if amounts == (wire.Amounts{}) {
				continue
			}
			u := wire.Usage{Provider: t.provider, Account: t.account, Plan: t.plan, Rule: rule}
			if rule < len(t.names) {
				u.Name = t.names[rule]
			}
			if _, listed := places[u]; !listed {
				places[u], all = len(all), append(all, u)
			}
			all[places[u]].Amounts = all[places[u]].Plus(amounts)
		}
	}
	return all
}
