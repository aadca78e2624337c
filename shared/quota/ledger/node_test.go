package ledger_test

import (
	"slices"

	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/ledger"
)

// node is a small model of the data plane's package lease, which this module must not import.
// Its fields are in micro-tokens; the methods that tests call take and return whole tokens.
type node struct {
	ledger.Member
	cl     *cluster
	ledger *ledger.Ledger

	// Tests set these.
	load int64 // usual requests a second, which arrive evenly
	cut  bool  // all messages are lost
	deaf bool  // responses are lost

	// Tests read these.
	admitted, refused int64 // requests
	responses         int64
	last              quota.Answer

	totals     quota.Report // the running totals of the next report
	mustReport bool
	heardAt    int64
	onStandby  bool

	tokens, rest, earnedAt int64      // of a bucket
	taken                  quota.Uses // of a sliding window

	queue   []int64 // the costs of waiting requests
	patient bool    // they have max_wait
	offered int64   // load × time that has not become a request yet
}

// request reports whether a request without max_wait is admitted. It waits only for the leader.
func (n *node) request(cost int64) bool {
	before := n.admitted
	n.arrive(cost)
	if len(n.queue) > 0 && (n.last.Wait > 0 || n.last.Lends) {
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

// wait queues requests with max_wait, which are served in order.
func (n *node) wait(costs ...int64) {
	n.patient = true
	n.arrive(costs...)
	n.reportUrgently()
}

// arrive queues the requests that the node cannot pay for, without telling the leader.
func (n *node) arrive(costs ...int64) {
	n.catchUp()
	for _, cost := range costs {
		n.queue = append(n.queue, cost*token)
	}
	n.serveQueue(false)
}

// giveUp refuses all waiting requests.
func (n *node) giveUp() {
	n.refused += int64(len(n.queue))
	n.totals.Refused += uint64(len(n.queue))
	n.queue, n.patient = nil, false
}

// overspend settles a request that has cost more than its estimate.
func (n *node) overspend(tokens int64) { n.take(tokens * token) }

// refund gives the pool micro-tokens that an admitted request has not needed.
func (n *node) refund(amount int64) {
	n.totals.Refunded += uint64(amount)
	n.cl.provider.tokens += amount
}

// restart replaces the node's process by one that has saved nothing.
func (n *node) restart() {
	*n = node{cl: n.cl, ledger: n.ledger, Member: ledger.Member{ID: n.ID, Incarnation: n.Incarnation + 1}}
	n.ledger.Join(n.Member)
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

func (n *node) goodbye() quota.Report {
	n.drop()
	r := n.nextReport()
	r.Last = true
	return r
}

// share is the node's rate in tokens a second.
func (n *node) share() float64 { return float64(n.held().Rate) / quota.PerSecond }

// available is how many tokens or free slots the node has.
func (n *node) available() int64 { return n.balance() / token }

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

func (n *node) nextReport() quota.Report { return n.buildReport(false) }

func (n *node) urgentReport() quota.Report { return n.buildReport(true) }

func (n *node) buildReport(urgent bool) quota.Report {
	n.catchUp()
	n.serveQueue(false)
	n.returnSurplus(urgent)
	n.mustReport = false
	n.totals.Seq++
	r := n.totals
	r.Term, r.Stamp, r.Standby, r.Window = n.last.Term, n.last.Stamp, n.last.Standby, n.last.Window
	r.Nonce, r.Urgent = n.cl.now, urgent
	r.Level, r.Owed = max(n.balance(), 0), max(-n.balance(), 0)
	r.Demand = n.load * n.cl.params.One()
	r.Now = r.Demand
	r.Waits, r.Patient = slices.Clone(n.queue), n.patient
	for _, cost := range n.queue {
		r.Backlog += cost
	}
	if n.taken.Total() > 0 {
		r.Next = n.taken.When(1) - n.cl.now
	}
	return r
}

func (n *node) receive(a quota.Answer) {
	if n.cut || n.deaf || a.Term < n.last.Term {
		return
	}
	n.catchUp()
	n.responses++
	switch {
	case a.Term > n.last.Term:
		n.last.Term, n.last.Seq, n.mustReport = a.Term, 0, true
		if n.pooled() {
			n.last.Stamp = -1
		}
		if a.Drop {
			n.drop()
		}
	case a.Seq > n.last.Seq:
		grant := a.Granted.Minus(n.totals.Received)
		if !grant.Possible() {
			n.cl.t.Fatalf("%s got the impossible grant %+v", n.ID, grant)
		}
		size, reclaimed := n.size(), n.size()-n.held().Capacity
		n.last, n.totals.Received, n.mustReport = a, a.Granted, a.Now
		n.heardAt, n.onStandby = n.cl.now, false
		n.tokens = min(n.tokens+max(grant.Tokens-reclaimed, 0), n.size())
		n.taken.Cut(size - n.size())
	}
	if a.Nonce >= n.last.Nonce {
		n.last.Nonce, n.last.Lease = a.Nonce, a.Lease
	}
	n.serveQueue(true)
}

func (n *node) held() quota.Holding { return n.totals.Holding() }

func (n *node) pooled() bool { return n.last.Stamp != 0 }

// size is the capacity that the node uses.
func (n *node) size() int64 {
	if n.onStandby {
		return max(n.held().Capacity, n.last.Standby)
	}
	return n.held().Capacity
}

// balance is below 0 for a debt.
func (n *node) balance() int64 {
	if n.last.Window > 0 {
		return n.size() - n.taken.Total()
	}
	return n.tokens
}

// usable is the balance without loans that have expired. Borrowed slots serve only the requests
// that are waiting when they arrive.
func (n *node) usable(onResponse bool) int64 {
	hasLoan := n.cl.now < n.last.Nonce+n.last.Life
	switch {
	case n.cl.now-n.last.Nonce >= n.last.Lease:
		return 0
	case !n.pooled(), n.onStandby, hasLoan && (onResponse || n.last.Window == 0):
		return n.balance()
	case n.last.Window > 0:
		return min(n.size(), n.last.Reserve, n.last.Standby) - n.taken.Total()
	case n.last.Reserve > 0 && n.size() <= n.last.Standby:
		return n.balance()
	}
	return 0
}

func (n *node) serveLoad() {
	n.offered += n.load * tick
	n.burst(n.offered / second)
	n.offered %= second
}

func (n *node) serveQueue(onResponse bool) {
	blocked := false
	n.queue = slices.DeleteFunc(n.queue, func(cost int64) bool {
		if blocked || cost > n.usable(onResponse) {
			blocked = n.patient
			return false
		}
		n.take(cost)
		n.admitted++
		n.totals.Admitted += uint64(cost / token)
		n.sendUpstream(cost)
		return true
	})
	n.patient = n.patient && len(n.queue) > 0
}

func (n *node) sendUpstream(cost int64) {
	if n.cl.provider == nil {
		return
	}
	accepted := n.cl.provider.accepts(n.cl.now, cost)
	if !accepted {
		n.cl.t.Fatalf("%s exceeds the limit at %d ms", n.ID, n.cl.now/ms)
	}
}

func (n *node) take(cost int64) {
	if n.last.Window > 0 {
		n.taken.Add(quota.FreeAt(n.cl.now, n.last.Window), cost)
	} else {
		n.tokens -= cost
	}
}

// catchUp earns tokens, frees slots, and applies the effects of the leader's silence.
func (n *node) catchUp() {
	now := n.cl.now
	n.taken.Expire(now)
	if !n.pooled() || n.onStandby {
		var earned int64
		earned, n.rest = quota.Earned(n.held().Rate, now-n.earnedAt, n.rest)
		n.tokens = min(n.tokens+earned, n.size())
	}
	n.earnedAt = now
	switch silence := now - n.last.Nonce; {
	case silence >= n.last.Lease:
		n.drop()
	case !n.pooled() && silence >= quota.Fresh:
		n.shrink(n.held().Aged(n.last.Reserve, n.cl.params.One()))
	case n.pooled() && !n.onStandby && now-n.heardAt >= quota.StandbyAfter:
		n.shrink(quota.Holding{Rate: n.held().Rate, Capacity: min(n.held().Capacity, n.last.Standby)})
		n.onStandby = true
		if n.last.Window > 0 {
			n.taken.Add(quota.FreeAt(now, n.last.Window), n.size()-n.held().Capacity)
		}
	}
}

// returnSurplus gives back the rate, capacity and tokens that the leader's last response does not leave it.
func (n *node) returnSurplus(urgent bool) {
	held, balance := n.held(), max(n.balance(), 0)
	left := quota.Holding{Rate: min(held.Rate, n.last.TargetRate)}
	var tokens int64
	switch {
	case n.onStandby:
		return
	case n.last.Window > 0:
		tokens = max(held.Capacity-max(n.taken.Total(), min(n.last.Reserve, n.last.Standby)), 0)
		left.Capacity = held.Capacity - tokens
	case n.pooled():
		if !urgent || n.last.Now {
			tokens = max(balance-n.last.Reserve, 0)
		}
		left.Capacity = balance - tokens
	default:
		tokens = max(balance-n.tokensToKeep(urgent), 0)
		beside := min(n.last.Reserve, quota.Beside(left.Rate))
		left.Capacity = min(held.Capacity-tokens, max(balance-tokens+beside, n.last.Reserve))
	}
	n.giveBack(left, tokens)
}

// tokensToKeep applies to an ordinary share.
func (n *node) tokensToKeep(urgent bool) int64 {
	keep := int64(quota.MaxCapacity)
	switch {
	case n.cl.now-n.heardAt >= 4*tick:
		return keep
	case n.last.Wait > 0:
		return 0
	case n.last.Scarce && !urgent && !n.patient:
		keep = (n.load*(tick+2*quota.Delay)/second + 1) * n.cl.params.One()
	}
	if n.last.Cap > 0 {
		keep = min(keep, n.last.Cap)
	}
	return keep
}

func (n *node) drop() {
	size := n.size()
	n.last.Standby = 0
	n.taken.Cut(size - n.size())
	n.tokens = min(n.tokens, n.size())
	n.shrink(quota.Holding{})
}

func (n *node) shrink(left quota.Holding) {
	n.giveBack(left, max(min(n.balance(), n.size()-left.Capacity, n.balance()+n.taken.Total()-left.Capacity), 0))
}

func (n *node) giveBack(left quota.Holding, tokens int64) {
	held := n.held()
	part := quota.Part{Holding: quota.Holding{Rate: held.Rate - left.Rate, Capacity: held.Capacity - left.Capacity}, Tokens: tokens}
	n.totals.Returned = n.totals.Returned.Plus(part)
	n.tokens -= min(tokens, max(n.tokens, 0))
	n.taken.Cut(part.Capacity - tokens)
}
