package sim

import (
	"slices"
	"time"

	control "apiproxy.internal/controlplane/simapi"
	data "apiproxy.internal/dataplane/simapi"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/wire"
)

// Provider is one with a circuit breaker, and the requests to it. No limit counts them.
// Durations are nanoseconds.
type Provider struct {
	FailureThreshold int
	SuccessThreshold int
	HalfOpen         int
	Timeout          int64
	Attempt          int64 // an attempt takes up to this
	Gap              int64 // mean time between two requests at a node; 0 = there are none
}

const providerName = "p"

// configure writes it into a document.
func (p *Provider) configure(doc *config.Document) {
	limit := config.Duration(p.Attempt)
	doc.Providers = map[string]config.Provider{providerName: {Timeout: config.Timeout{Connect: limit, Send: limit, Read: limit, Total: limit}}}
	doc.CircuitBreaker = config.CircuitBreaker{
		FailureThreshold: p.FailureThreshold, SuccessThreshold: p.SuccessThreshold, HalfOpenRequests: p.HalfOpen, Timeout: config.Duration(p.Timeout),
	}
}

func (p *Provider) breaker() data.BreakerConfig {
	return data.BreakerConfig{
		FailureThreshold: p.FailureThreshold, SuccessThreshold: p.SuccessThreshold, HalfOpenRequests: p.HalfOpen, Timeout: time.Duration(p.Timeout),
	}
}

// provider is how it fares.
type provider struct {
	fails  func(node int) bool // nil = never
	route  func() int          // sends all requests to one node at a time; nil = each has its own
	strict bool                // no probe without a permit is excused

	told        wire.BreakerEntry // the newest of the cluster's breaker
	transitions []string          // of that: "state cause"
	sent        int               // attempts
	refused     int
	most        int // probes at once
	probes      []*probe
}

// probe is a half-open breaker's attempt, from the sending to the answer.
type probe struct {
	node        *node
	incarnation uint64
	permitted   bool // by the leader
}

// visit is the stream of requests at all nodes together.
func (w *World) visit() {
	if w.Provider == nil || w.Provider.Gap == 0 {
		return
	}
	w.after(int64(w.random.ExpFloat64()*float64(w.Provider.Gap)/float64(len(w.nodes)))+1, func() {
		i := w.random.IntN(len(w.nodes))
		if w.provider.route != nil {
			i = w.provider.route()
		}
		w.ask(i)
		w.visit()
	})
}

// ask sends a request to the provider through a node; it may be refused there.
func (w *World) ask(i int) {
	n := w.nodes[i]
	w.handle(&n.process, func() {
		if n.breaker != nil {
			w.attempt(i, n)
			w.signalled(n)
		}
	})
}

func (w *World) attempt(i int, n *node) {
	x, before := &w.provider, n.breaker.Stats(n.time())
	permit, ok, _, _ := n.breaker.Acquire(n.time())
	if !ok {
		x.refused++
		return
	}
	x.sent++
	after := n.breaker.Stats(n.time())
	p := &probe{n, n.incarnation, after.Leased > before.Leased}
	if after.SlotsInUse > before.SlotsInUse {
		x.probes = append(x.probes, p)
	}
	w.bear()
	fails := x.fails != nil && x.fails(i)
	w.after(w.random.Int64N(w.Provider.Attempt)+1, func() {
		x.probes = slices.DeleteFunc(x.probes, func(y *probe) bool { return y == p })
		outcome := data.BreakerSuccess
		if fails {
			outcome = data.BreakerFailure
		}
		if w.random.IntN(20) == 0 {
			outcome = data.BreakerReleased
		}
		breaker := n.breaker
		if n.incarnation == p.incarnation { // else it died with its process
			w.handle(&n.process, func() { breaker.Done(n.time(), permit, outcome); w.signalled(n) })
		}
	})
}

// bear looks how many probes the provider has to bear.
func (w *World) bear() {
	permitted, all := 0, 0
	for _, p := range w.provider.probes {
		if p.node.up && p.node.incarnation == p.incarnation {
			all++
			if p.permitted {
				permitted++
			}
		}
	}
	w.provider.most = max(w.provider.most, all)
	if permitted > w.Provider.HalfOpen {
		w.fail("probes", "%d with permits at once, %d are allowed", permitted, w.Provider.HalfOpen)
	}
	if w.provider.strict && w.breakerState() == wire.BreakerHalfOpen && all > w.Provider.HalfOpen {
		w.fail("probes", "%d at once, %d are allowed", all, w.Provider.HalfOpen)
	}
}

// impose is a node that is told what is stored of the breaker.
func (w *World) impose(n *node, e wire.BreakerEntry) {
	n.member.Breakers.Impose(n.time(), providerName, e)
	w.signalled(n)
}

// breakerState is that of the entry stored.
func (w *World) breakerState() string {
	if w.store.breaker == nil {
		return wire.BreakerClosed
	}
	return w.store.breaker.State
}

// nodeStates are the states that callers meet.
func (w *World) nodeStates() (states []string) {
	for _, n := range w.nodes {
		if n.up && n.breaker != nil {
			states = append(states, n.breaker.State(n.look()).String())
		}
	}
	return states
}

// wellAgain says that every node that is up, the store and the leader are closed.
func (w *World) wellAgain() bool {
	for _, s := range w.nodeStates() {
		if s != wire.BreakerClosed {
			return false
		}
	}
	l := w.newest()
	return l.up && w.breakerState() == wire.BreakerClosed && l.core.Breakers(l.time())[providerName].State == wire.BreakerClosed
}

// order gives the leader an operator's order. What it must leave behind is stored first.
func (w *World) order(o control.Order) {
	l := w.newest()
	if !w.leads(l) {
		return
	}
	w.store.hold = nil
	if o.Do == control.Trip {
		w.store.hold = &wire.Hold{Head: wire.Now(), State: wire.BreakerOpen, Author: o.Author, Reason: o.Reason, Until: o.Until}
	}
	w.handle(&l.process, func() { l.core.Order(l.time(), providerName, o) })
}

// trip holds the breaker open for a time; 0 = without an end.
func (w *World) trip(d int64) {
	o := control.Order{Do: control.Trip, Author: "ann"}
	if d > 0 {
		o.Until = w.newest().time().Add(time.Duration(d))
	}
	w.order(o)
}
