package leader

import (
	"slices"
	"time"

	"apiproxy.internal/controlplane/internal/events"
	"apiproxy.internal/controlplane/internal/leader/breaker"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/wire"
)

// configureBreakers gives each provider its machine, and each account that has a server of
// its own. An upstream that the previous document did not have begins with a closed breaker,
// unless an operator holds it open.
func (l *Leader) configureBreakers(now time.Time, previous *config.Document) {
	var known []config.Upstream
	if previous != nil {
		known = previous.Upstreams()
	}
	for _, u := range l.doc.Upstreams() {
		name, c := u.Name, breakerConfig(l.doc.Breaker(u.Provider), l.doc.Providers[u.Provider].Timeout)
		c.FirstProbe = time.Duration(l.doc.FirstProbe(u.Provider))
		if b := l.breakers[name]; b != nil {
			b.Configure(c)
			if v := b.View(now); v.State != wire.BreakerClosed && v.Forced == nil && !slices.Contains(known, u) {
				l.breaker(now, name, b.Reset(now, "the upstream has changed", ""))
			}
			continue
		}
		r := breaker.Restored{Epoch: l.epoch, Nodes: l.live()}
		if e, ok := l.restored.Breakers[name]; ok {
			r.Entry = &e
		}
		if h, ok := l.restored.Holds[name]; ok {
			r.Hold = &h
		}
		b, eff := breaker.New(now, c, r)
		l.breakers[name] = b
		l.usedBreakers[name] = now
		l.breaker(now, name, eff)
	}
}

func breakerConfig(c config.CircuitBreaker, t config.Timeout) breaker.Config {
	attempt := time.Duration(t.Connect+t.Send+t.Read) * 9 / 8 // a node's deadlines come up to an eighth late
	if t.Total > 0 {
		attempt = min(attempt, time.Duration(t.Total))
	}
	return breaker.Config{
		FailureThreshold: c.FailureThreshold,
		SuccessThreshold: c.SuccessThreshold,
		HalfOpenRequests: c.HalfOpenRequests,
		Timeout:          time.Duration(c.Timeout),
		Attempt:          attempt,
	}
}

// reportBreakers gives each machine what a report says of its provider; of a provider
// that is named twice the first counts.
func (l *Leader) reportBreakers(now time.Time, r *wire.Report) {
	clear(l.places)
	for i := range r.Breakers {
		name := r.Breakers[i].Provider
		if _, twice := l.places[name]; l.breakers[name] != nil && !twice {
			l.places[name] = i
			l.usedBreakers[name] = now
		}
	}
	n := breaker.Node{ID: r.Node, Incarnation: r.Incarnation, Nonce: r.Nonce, Epoch: r.Epoch, Draining: r.State != status.Live}
	for name := range l.usedBreakers {
		e := wire.Evidence{Provider: name}
		if i, told := l.places[name]; told {
			e = r.Breakers[i]
		}
		l.breaker(now, name, l.breakers[name].Report(now, n, e))
	}
}

// unusedAfter is the time without evidence after which a breaker that has never changed is left alone.
const unusedAfter = 2 * time.Second

// tickBreakers ticks the breakers in use. The others need neither ticks nor reports until a report
// names them or an operator changes them.
func (l *Leader) tickBreakers(now time.Time) {
	for name, usedAt := range l.usedBreakers {
		b := l.breakers[name]
		l.breaker(now, name, b.Tick(now))
		if now.Sub(usedAt) > unusedAfter && b.IsBlank() {
			delete(l.usedBreakers, name)
		}
	}
}

// breaker carries out what a machine says.
func (l *Leader) breaker(now time.Time, name string, eff breaker.Effect) {
	if h := eff.DropHold; h != nil {
		l.effects.EndHold(name, h.Until)
	}
	if eff.Write != nil {
		l.usedBreakers[name] = now
		l.effects.WriteBreaker(name, *eff.Write)
	}
	if e := eff.Event; e != nil {
		l.effects.Event(events.Breaker, events.BreakerData{
			Time: now.UTC(), Provider: name, From: e.From, To: e.To, Cause: e.Cause, Failures: e.Failures, Author: e.Author, Reason: e.Reason,
		})
	}
	for _, id := range eff.Answer {
		if n := l.nodes[id]; n != nil {
			l.answer(now, n, limitAnswers{}, true)
		}
	}
}

// Order is what an operator does to a breaker.
type Order struct {
	Do     string    // Trip, Reset or Auto
	Until  time.Time // of Trip: as stored; zero = until an operator ends it
	Author string
	Reason string
}

// The orders.
const (
	Trip  = "trip"
	Reset = "reset"
	Auto  = "auto"
)

// Order carries out an operator's order whose hold is stored or deleted already.
// It reports whether there is such a provider.
func (l *Leader) Order(now time.Time, provider string, o Order) bool {
	b := l.breakers[provider]
	if b == nil {
		return false
	}
	var eff breaker.Effect
	switch o.Do {
	case Trip:
		eff = b.Trip(now, o.Reason, o.Author, o.Until)
	case Reset:
		eff = b.Reset(now, o.Reason, o.Author)
	case Auto:
		eff = b.Auto(now, o.Reason, o.Author)
	}
	eff.DropHold = nil // done before
	l.breaker(now, provider, eff)
	return true
}

// Breakers are those of the providers in force, and of accounts that have an upstream of their
// own, by the names of the upstreams.
func (l *Leader) Breakers(now time.Time) map[string]status.Breaker {
	all := make(map[string]status.Breaker, len(l.breakers))
	if l.doc == nil {
		return all
	}
	for _, u := range l.doc.Upstreams() {
		if b := l.breakers[u.Name]; b != nil {
			all[u.Name] = view(b.View(now))
		}
	}
	return all
}

func view(v breaker.View) status.Breaker {
	b := status.Breaker{State: v.State, Failures: v.Failures}
	if v.State != wire.BreakerClosed {
		b.OpenedAt = status.Moment(v.OpenedAt)
	}
	b.RetryAt = status.Moment(v.RetryAt)
	if f := v.Forced; f != nil {
		b.Forced = &status.Forced{State: f.State, Reason: f.Reason, Author: f.Author, Until: f.Until}
	}
	return b
}
