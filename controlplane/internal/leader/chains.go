package leader

import (
	"maps"
	"slices"
	"time"

	"apiproxy.internal/controlplane/internal/membership"
	"apiproxy.internal/shared/wire"
)

// Polling a blockchain's head costs quota, so only one node polls each chain.

// pollerTerm is how long a node stays the poller of a chain after it last asked to be. Nodes ask
// twice a second. Nothing is stored: two pollers during a takeover only cost a poll.
const pollerTerm = 1200 * time.Millisecond

// poller is the node that polls a chain, and the end of its term.
type poller struct {
	node  string
	until time.Time
}

// choosePollers assigns each chain to the first node that asks, for as long as it keeps asking.
func (l *Leader) choosePollers(now time.Time, r *wire.Report) (assigned []wire.Poller) {
	if len(r.Polls) == 0 {
		return nil
	}
	maps.DeleteFunc(l.pollers, func(_ uint64, p poller) bool { return !now.Before(p.until) })
	for _, id := range r.Polls[:min(len(r.Polls), wire.MaxChains)] {
		p, taken := l.pollers[id]
		isPoller := !taken || p.node == r.Node
		if isPoller && (taken || len(l.pollers) < wire.MaxChains) {
			l.pollers[id] = poller{r.Node, now.Add(pollerTerm)}
		}
		assigned = append(assigned, wire.Poller{Chain: id, You: isPoller})
	}
	return assigned
}

// exchangeTerms remembers which upstream serves each chain, and returns that for a node that starts or rejoins. Nodes
// repeat a spare's term. A return to the first upstream expires, or each new node would wait for the former one's head.
func (l *Leader) exchangeTerms(now time.Time, before, r *wire.Report) (news []wire.ChainNews) {
	maps.DeleteFunc(l.terms, func(_ uint64, n wire.ChainNews) bool { return l.clock(now)-n.Age >= int64(time.Minute) })
	if r.Epoch != l.epoch || r.Incarnation != before.Incarnation || r.Nonce-before.Nonce > int64(membership.SuspectAfter) {
		for _, id := range slices.Sorted(maps.Keys(l.terms)) {
			news = append(news, wire.ChainNews{Chain: id, Term: l.terms[id].Term})
		}
	}
	for _, n := range r.Chains {
		if known, isKnown := l.terms[n.Chain]; n.Term.Began >= max(known.Term.Began, 1) && (isKnown || len(l.terms) < wire.MaxChains) {
			l.terms[n.Chain] = wire.ChainNews{Term: n.Term, Age: l.clock(now)}
		}
	}
	return news
}
