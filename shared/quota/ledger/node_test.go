package ledger_test

import (
	"slices"

	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/lease"
	"apiproxy.internal/shared/quota/ledger"
)

const (
	// unit is a token in the thousandths that a lease.Window takes.
	unit = 1000
	// distant is a deadline after the end of any test.
	distant = 3600 * second
)

// node connects a real lease to the cluster's ledger, clock and provider. Its methods take and return whole tokens.
type node struct {
	ledger.Member
	cl     *cluster
	ledger *ledger.Ledger
	lease  *lease.Lease
	window *lease.Window

	// Tests set these.
	load int64 // usual requests a second, which arrive evenly
	cut  bool  // all messages are lost
	deaf bool  // responses are lost

	// Tests read these.
	admitted, refused int64 // requests
	responses         int64
	last              quota.Answer // the newest response with figures

	fixedDemand *int64
	mustReport  bool
	waiting     []*lease.Ask
	charge      lease.Charge // of the last admitted request
	offered     int64        // load × time that has not become a request yet
}

// start runs a process that has saved nothing.
func (n *node) start() {
	n.lease = lease.New(n.cl.now, nil)
	n.window = lease.NewBucketWindow(nil, n.lease)
	n.ledger.Join(n.Member)
}

// request reports whether a request without max_wait is admitted. It waits only for the leader.
func (n *node) request(cost int64) bool {
	before := n.admitted
	n.arrive(cost)
	if len(n.waiting) > 0 {
		n.reportUrgently()
	}
	n.giveUp()
	return n.admitted > before
}

// burst sends usual requests at one instant, and returns how many are admitted.
func (n *node) burst(count int64) (admitted int64) {
	for range count {
		if n.request(n.cl.params.One() / token) {
			admitted++
		}
	}
	return admitted
}

func (n *node) serveLoad() {
	n.offered += n.load * tick
	n.burst(n.offered / second)
	n.offered %= second
}

// fixDemand overwrites the demand in later reports, in tokens a second. The lease's own estimate lags
// behind a load, and takes a burst for a very high rate.
func (n *node) fixDemand(perSecond int64) {
	demand := perSecond * token
	n.fixedDemand = &demand
}

// wait sends requests with max_wait, and reports them to the leader.
func (n *node) wait(costs ...int64) {
	n.arriveUntil(distant, costs...)
	n.reportUrgently()
}

// arrive sends requests without max_wait, and does not report them yet.
func (n *node) arrive(costs ...int64) { n.arriveUntil(0, costs...) }

func (n *node) arriveUntil(deadline int64, costs ...int64) {
	now := n.cl.now
	for _, cost := range costs {
		charge, d := n.window.Take(now, cost*unit)
		if d.OK {
			n.sendUpstream(charge)
		} else if ask := n.window.Queue(now, cost*unit, d, lease.Turn{Arrived: now, Deadline: deadline}); ask != nil {
			n.waiting = append(n.waiting, ask)
		} else {
			n.refused++
		}
	}
	n.poll()
}

// poll ends the requests whose wait is over.
func (n *node) poll() {
	n.waiting = slices.DeleteFunc(n.waiting, func(ask *lease.Ask) bool {
		isOver := ask.Poll(n.cl.now) == 0
		if isOver {
			n.end(ask)
		}
		return isOver
	})
}

// giveUp ends all waiting requests.
func (n *node) giveUp() {
	for _, ask := range n.waiting {
		n.end(ask)
	}
	n.waiting = nil
}

func (n *node) end(ask *lease.Ask) {
	if ask.End().OK {
		n.sendUpstream(ask.Charge())
	} else {
		n.refused++
	}
}

func (n *node) sendUpstream(charge lease.Charge) {
	n.admitted++
	charge.Written(n.cl.now)
	n.charge = charge
	if p := n.cl.provider; p != nil && !p.accepts(n.cl.now, charge.Cost()*token/unit) {
		n.cl.t.Fatalf("%s exceeds the limit at %d ms", n.ID, n.cl.now/ms)
	}
}

// overspend settles a request that has cost that much more than its estimate.
func (n *node) overspend(tokens int64) {
	charge, _ := n.window.Take(n.cl.now, 0)
	charge.Settle(n.cl.now, tokens*unit)
}

// refund settles the last admitted request, which has cost that much less than its estimate.
func (n *node) refund(tokens int64) {
	n.charge.Settle(n.cl.now, n.charge.Cost()-tokens*unit)
	n.cl.provider.tokens += tokens * token
}

// restart replaces the node's process.
func (n *node) restart() {
	*n = node{cl: n.cl, ledger: n.ledger, ID: n.ID, Incarnation: n.Incarnation + 1}
	n.start()
}

// crash stops the node, and gives the leader proof of its death.
func (n *node) crash() {
	n.cut, n.load = true, 0
	n.ledger.Confirm(n.cl.now)
	n.ledger.Dead(n.cl.now, n.Member)
}

// leave stops the node cleanly.
func (n *node) leave() {
	n.send(n.goodbye())
	n.cut = true
}

func (n *node) held() quota.Holding {
	s := n.lease.Status(n.cl.now)
	return s.Received.Minus(s.Returned).Holding
}

// share is the node's rate in tokens a second.
func (n *node) share() float64 { return float64(n.held().Rate) / quota.PerSecond }

// available is how many tokens or free slots the node may use. It is 0 during a debt.
func (n *node) available() int64 { return n.lease.Status(n.cl.now).Level / token }

func (n *node) pooled() bool { return n.last.Stamp != 0 }

func (n *node) goodbye() quota.Report { return n.lease.Return(n.cl.now) }

func (n *node) nextReport() quota.Report { return n.buildReport(false) }

func (n *node) urgentReport() quota.Report { return n.buildReport(true) }

func (n *node) buildReport(urgent bool) quota.Report {
	defer n.poll()
	n.mustReport = false
	r := n.lease.Report(n.cl.now, urgent)
	if n.fixedDemand != nil {
		r.Demand, r.Now = *n.fixedDemand, *n.fixedDemand
	}
	return r
}

// report sends the report of a tick, and reports whether the leader has responded.
func (n *node) report() bool {
	defer n.cl.deliver()
	return n.exchange(n.nextReport())
}

func (n *node) reportUrgently() {
	n.exchange(n.urgentReport())
	n.cl.deliver()
}

func (n *node) exchange(r quota.Report) bool {
	a, ok := n.send(r)
	if ok {
		n.receive(a)
	}
	return ok
}

// send passes a report to the leader. The node has not received the response yet.
func (n *node) send(r quota.Report) (quota.Answer, bool) {
	if n.cut {
		return quota.Answer{}, false
	}
	return n.ledger.Report(n.cl.now, n.ID, n.Incarnation, r)
}

func (n *node) receive(a quota.Answer) {
	if n.cut || n.deaf {
		return
	}
	n.responses++
	// The lease ignores an impossible grant, which would hide the leader's fault.
	s := n.lease.Status(n.cl.now)
	if grant := a.Granted.Minus(s.Received); a.Term == s.Term && a.Seq > 0 && !grant.Possible() {
		n.cl.t.Fatalf("%s got the impossible grant %+v", n.ID, grant)
	}
	if a.Seq > 0 {
		n.last = a
	}
	n.mustReport = n.lease.Apply(n.cl.now, a)
	n.poll()
}
