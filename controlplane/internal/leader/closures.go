package leader

import (
	"cmp"
	"path"
	"strings"
	"time"

	"apiproxy.internal/controlplane/internal/events"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/wire"
)

// reportClosures takes in what a node has learned from the answers of providers, and tells
// the others.
func (l *Leader) reportClosures(now time.Time, n *node, r *wire.Report) {
	said := r.Closures
	if said == nil {
		said = &wire.ClosureReport{}
	}
	if said.Generation != n.closures {
		n.closures = said.Generation
		l.progress++
	}
	if len(said.New)+len(said.Claims) == 0 || l.doc == nil {
		return
	}
	changed, lasts := l.closures.Report(now, said, l.mayReport)
	if len(lasts) > 0 {
		l.followStatements(now)
		l.bindKeys(now)
		l.storeClosures(now)
	}
	for _, c := range lasts {
		if c.IsCommand() || c.StatedWindow() != "" {
			continue // announced when it was given, or it closes nothing
		}
		name := cmp.Or(c.RejectedKey(), c.Name)
		l.effects.Event(events.AccountClosed, events.AccountData{Time: now.UTC(), Name: name, Until: c.Until.UTC(), Reason: c.Reason})
	}
	for _, c := range said.New {
		if c.LeftMS == 0 {
			l.reopen(now, c.Name, "the provider serves it again")
		}
	}
	if l.closures.Claim(now, r.Incarnation, said.Claims) || changed {
		l.tellAll(now)
	}
}

// reopen ends what a provider has closed.
func (l *Leader) reopen(now time.Time, name, reason string) {
	if l.closures.Reopen(now, name) {
		l.effects.Event(events.AccountOpened, events.AccountData{Time: now.UTC(), Name: cmp.Or(wire.Closure{Name: name}.RejectedKey(), name), Reason: reason})
		l.storeClosures(now)
		l.tellAll(now)
	}
}

// reopenWindow also lets a request through that the provider's counters would keep out.
func (l *Leader) reopenWindow(now time.Time, name, reason string) {
	l.reopen(now, name, reason)
	if b := l.periods.book.Ledger(name); b != nil {
		b.TryNow(l.wall(now))
	}
}

// reopenRaised opens the windows whose limit is higher than in the document before.
func (l *Leader) reopenRaised(now time.Time, before *config.Document) {
	if before == nil {
		return
	}
	limits := map[string]config.Units{}
	for _, w := range before.Windows() {
		limits[w.Name] = w.Limit
	}
	for _, w := range l.doc.Windows() {
		if limit, known := limits[w.Name]; known && w.Limit > limit {
			l.reopenWindow(now, w.Name, "the limit was raised")
		}
	}
}

// reopenAccount opens the windows and keys that a provider has closed of an account, given by
// the name of its pause.
func (l *Leader) reopenAccount(now time.Time, pause string) {
	if l.doc == nil {
		return
	}
	for _, w := range l.doc.Windows() {
		if wire.AccountClosure(w.Account) == pause {
			l.reopenWindow(now, w.Name, "resumed")
			l.closures.Reopen(now, wire.LimitStatement(w.Name))
		}
	}
	l.followStatements(now)
	for name, c := range l.Closed(now) {
		if key, ok := strings.CutPrefix(c.RejectedKey(), "key/"); ok && wire.AccountClosure(path.Dir(key)) == pause {
			l.reopen(now, name, "resumed")
		}
	}
}

// mayReport reports whether a provider's answer can close something of that name: a window,
// or a key with its fingerprint.
func (l *Leader) mayReport(name string) bool {
	if key := (wire.Closure{Name: name}).RejectedKey(); key != "" {
		return l.closable[key]
	}
	return l.closable[cmp.Or(wire.Closure{Name: name}.StatedWindow(), name)]
}

// configureClosures notes which windows and keys there are.
func (l *Leader) configureClosures() {
	l.closable = map[string]bool{}
	for _, b := range l.doc.Budgets() {
		for _, w := range b.Windows {
			l.closable[w.Name] = true
		}
	}
	for provider := range l.doc.Providers {
		for _, a := range l.doc.ProviderAccounts(provider) {
			for _, w := range a.Windows {
				l.closable[w.Name] = true
			}
			for _, key := range a.Keys {
				l.closable[wire.KeyClosure(a.Name, key.Name)] = true
			}
		}
	}
}

// Account is an account of a provider in force; false if there is none of that name.
func (l *Leader) Account(provider, label string) (a config.ResolvedAccount, found bool) {
	if l.doc == nil {
		return a, false
	}
	for _, a := range l.doc.ProviderAccounts(provider) {
		if a.Label == label {
			return a, true
		}
	}
	return a, false
}

// Close takes an account, a key or a node out of use by the order of an operator, zero = until
// Open. Open brings it back, with all that answers of the provider have closed of it. Both
// return the decision, for AreClosuresStored and ClosuresPending. It takes effect once stored.
func (l *Leader) Close(now time.Time, name string, until time.Time, author, reason string) wire.Generation {
	l.closures.Close(now, name, until, author, reason)
	return l.ordered(now, events.AccountClosed, events.AccountData{Name: name, Until: until.UTC(), Author: author, Reason: reason})
}

// Open is the opposite of Close.
func (l *Leader) Open(now time.Time, name, author, reason string) wire.Generation {
	l.reopenAccount(now, name)
	l.closures.Open(now, name, author, reason)
	return l.ordered(now, events.AccountOpened, events.AccountData{Name: name, Author: author, Reason: reason})
}

func (l *Leader) ordered(now time.Time, event string, data events.AccountData) wire.Generation {
	if !strings.HasPrefix(data.Name, wire.NodeClosure("")) {
		data.Time = now.UTC()
		l.effects.Event(event, data)
	}
	l.bindKeys(now)
	l.storeClosures(now)
	return l.closures.Decided()
}

func (l *Leader) storeClosures(now time.Time) {
	l.closuresDue = l.closures.Decided()
	l.effects.WriteClosures(l.closures.Stored(now))
}

// ClosuresStored says that all decisions up to one are stored.
func (l *Leader) ClosuresStored(g wire.Generation) {
	if g.Compare(l.closuresStored) > 0 {
		l.closuresStored = g
		if l.closures.Commit(g) {
			l.tellAll(l.ticked)
		}
		l.progress++
	}
}

// AreClosuresStored reports whether a decision is.
func (l *Leader) AreClosuresStored(g wire.Generation) bool { return l.closuresStored.Compare(g) >= 0 }

// ClosuresPending are the live nodes that have not heard of a decision.
func (l *Leader) ClosuresPending(g wire.Generation) (pending []string) {
	if g != (wire.Generation{}) && l.closures.Applied().Compare(g) > 0 {
		g = l.closures.Applied()
	}
	for _, id := range l.live() {
		if n := l.nodes[id]; n == nil || n.closures.Compare(g) < 0 {
			pending = append(pending, id)
		}
	}
	return pending
}

// Closed are all windows, keys and accounts that are closed, by name.
func (l *Leader) Closed(now time.Time) map[string]wire.StoredClosure { return l.closures.Closed(now) }
