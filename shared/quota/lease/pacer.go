package lease

import (
	"container/list"
	"sync/atomic"

	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/limit"
)

// This file throttles ("paces") a caller that wants more than its fair part of a limit. callers.go
// supplies the rates. At a period, a ceiling takes the place of the rate and the credit; see ceiling.go.

// Caller is a program that competes with others for limits.
type Caller struct {
	Name string
	// Rank is the caller's priority. A higher rank is served first. See config.Caller.Rank.
	Rank int
}

// pacingMode is how a caller is treated at a limit.
type pacingMode = int32

const (
	// unpaced means that no other caller competes.
	unpaced pacingMode = iota
	// preferred means that the caller wants no more than its fair part. Its requests wait briefly
	// instead of being refused.
	preferred
	// paced means that the caller wants more than its fair part, and is throttled.
	paced
)

const (
	// preferredWait is how long a request of a preferred caller waits if it has no deadline.
	preferredWait = patience
	// rankStep is subtracted from a request's arrival time once for each rank. It is large enough
	// to put the request ahead of all that have a lower rank.
	rankStep = 1 << 50
)

// pacer is one caller's token bucket in front of one limit: a request of a paced caller has to pass the
// pacer first, and then the limit. A pacer only delays or refuses requests, so it cannot cause the limit
// to be exceeded.
//
// Amounts are micro-tokens. The following always holds:
//
//  1. A waiting request of the caller is either in held or in the limit's queue, never in both.
//  2. heldCost is the cost of the requests in held. backlog is the cost of those in both places.
//  3. Unless rate is 0, a request passes while credit is not negative, whatever it costs. An expensive
//     request thus leaves a debt that delays the next one.
type pacer struct {
	Caller
	// window is the limit as this caller uses it. Its pacer field points back here.
	window Window
	// queue is the limit's queue, which all callers share.
	queue *queue
	// demand is the cost of the caller's requests since the last report, served or not. A period has counts instead.
	demand atomic.Int64
	counts callerCounts
	// mode holds a pacingMode.
	mode atomic.Int32

	// The queue's lock guards the remaining fields.

	// rate is the credit that the caller earns per nanosecond.
	rate float64
	// maxCredit bounds credit.
	maxCredit float64
	// credit is the caller's balance as of creditAt.
	credit   float64
	creditAt int64
	// held lists the requests (*Ask) that wait for credit, in the order of their arrival.
	held     list.List
	heldCost int64
	backlog  int64
	// activeAt is the time of the last report that found demand or a backlog. It is -1 before the
	// first report.
	activeAt int64
	// reported is true if a report has listed the caller since the current contention began.
	reported bool
	// ceiling applies while the caller is paced at a period.
	ceiling quota.CallerCeiling
	// isGreedy is true while quota.Competition.Greedy lists the caller.
	isGreedy bool
}

func (p *pacer) atPeriod() bool { return p.window.period != nil }

// queuePosition is the key by which queues order a request that arrived at the given time: by rank
// first, and then by arrival. p may be nil.
func (p *pacer) queuePosition(arrived int64) int64 {
	if p == nil {
		return arrived
	}
	return arrived - int64(p.Rank)*rankStep
}

// is reports whether the caller is in that mode. p may be nil.
func (p *pacer) is(mode pacingMode) bool { return p != nil && p.mode.Load() == mode }

// earn adds the credit that has accrued until now.
func (p *pacer) earn(now int64) {
	if now > p.creditAt {
		p.credit = min(p.credit+p.rate*float64(now-p.creditAt), p.maxCredit)
		p.creditAt = now
	}
}

// due brings the credit up to date, and returns the time until a request of that cost may pass. A caller whose rate
// is 0 never passes, whatever its credit.
func (p *pacer) due(now, cost int64) int64 {
	if p.atPeriod() {
		return p.untilWithinCeiling(now, cost)
	}
	p.earn(now)
	if p.rate == 0 {
		return limit.Never
	}
	return int64(min(max(-p.credit, 0)/p.rate, float64(quota.Remember)))
}

// tryCharge takes the cost of a new request from the credit. It reports false, and takes nothing,
// if the request has to wait.
func (p *pacer) tryCharge(now, cost int64) bool {
	if p.held.Len() > 0 || p.due(now, cost) > 0 {
		return false
	}
	p.credit -= float64(cost)
	return true
}

// take implements Window.Take for one caller. The cost is in thousandths of a unit.
func (p *pacer) take(now, cost int64) (c Charge, d limit.Decision) {
	q, w := p.queue, &p.window
	if p.atPeriod() {
		p.counts.asked.Add(cost)
	} else {
		p.demand.Add(cost * micro)
	}
	q.divideIfStandalone(now)
	if !p.is(paced) {
		c, d = w.take(now, cost)
		if d.OK {
			p.count(&c, false)
		}
		return c, d
	}
	q.mu.Lock()
	passes := p.tryCharge(now, cost*micro)
	q.mu.Unlock()
	if !passes {
		_, d = w.take(now, 0)
		d.OK, d.Remaining, d.RetryAfter = false, 0, max(w.Estimate(now, cost, Turn{Arrived: now}), quota.Tick)
		return c, d
	}
	c, d = w.take(now, cost)
	if d.OK {
		p.count(&c, true)
	} else {
		p.refund(cost * micro)
	}
	return c, d
}

// count notes a granted charge, so that settle hears of its final cost.
func (p *pacer) count(c *Charge, wasPaced bool) {
	if p.atPeriod() {
		p.counts.used.Add(c.cost)
	}
	if p.atPeriod() || wasPaced {
		c.pacer = p
	}
}

// settle corrects the caller's credit or counts by the thousandths of a unit that a charge has taken too much.
func (p *pacer) settle(now int64, c *Charge, surplus int64) {
	if !p.atPeriod() {
		p.refund(surplus * micro)
	} else if !c.HasExpired(now) { // An estimate that was open at the reset has used that period, and will again.
		p.counts.asked.Add(-surplus)
		p.counts.used.Add(-surplus)
	}
}

// Withdraw ends the wait of a request that another limit has refused, and takes it out of its caller's demand.
func (a *Ask) Withdraw() {
	if !a.End().OK && a.pacer != nil && a.pacer.atPeriod() {
		a.pacer.counts.asked.Add(-a.Cost())
	}
}

// enter implements Window.Queue for one caller. The cost is in thousandths of a unit.
func (p *pacer) enter(now, cost int64, d limit.Decision, t Turn) (a *Ask) {
	waitsForTurn := t.Deadline != 0
	t.Arrived = p.queuePosition(t.Arrived)
	if p.window.current() == &p.window { // Otherwise the limit has just been renamed.
		t.pacer = p
	}
	if !waitsForTurn && (p.is(preferred) || p.mayAwaitReset(now)) {
		t.Deadline = now + preferredWait
	}
	if !p.is(paced) || p.wouldPass(now, cost*micro) || (waitsForTurn && now+p.estimate(now, cost) <= t.Deadline) {
		a = p.window.enter(now, cost, d, t)
	}
	if a == nil || waitsForTurn {
		p.queue.callers.refusing.Store(true)
	}
	return a
}

func (p *pacer) refund(amount int64) {
	p.queue.mu.Lock()
	defer p.queue.mu.Unlock()
	p.credit = min(p.credit+float64(amount), p.maxCredit)
}

// estimate is the shortest possible time until a new request may pass the pacer. It assumes the rate of the whole
// limit, because the caller's rate may rise to that at any moment. The cost is in thousandths of a unit.
func (p *pacer) estimate(now, cost int64) int64 {
	if !p.is(paced) {
		return 0
	}
	p.queue.mu.Lock()
	defer p.queue.mu.Unlock()
	if p.atPeriod() {
		return p.earliestTurn(now, p.backlog, cost*micro)
	}
	p.earn(now)
	shape := p.queue.callers.shape
	if shape.Rate == 0 {
		return 0
	}
	rate := max(p.rate, float64(shape.Rate)/quota.Second)
	return int64(min((float64(p.heldCost)+max(-p.credit, 0))/rate, float64(limit.Never/2)))
}

// wouldPass reports whether a new request would pass at once.
func (p *pacer) wouldPass(now, cost int64) bool {
	p.queue.mu.Lock()
	defer p.queue.mu.Unlock()
	return p.held.Len() == 0 && p.due(now, cost) == 0
}

// hold keeps a waiting request out of the limit's queue until the caller has credit for it.
func (p *pacer) hold(a *Ask) {
	a.place, a.held = insert(&p.held, a), true
	p.heldCost += a.cost
}

// release moves held requests to the limit's queue, as far as the credit allows.
func (p *pacer) release(now int64) {
	first := p.held.Front()
	for e := first; e != nil && (!p.is(paced) || p.due(now, askAt(e).cost) == 0); e = p.held.Front() {
		a := askAt(e)
		p.queue.unlink(a)
		p.queue.link(a)
		if p.is(paced) {
			p.credit -= float64(a.cost)
			a.paced = true
		}
	}
	e := p.held.Front()
	if e != nil && e != first {
		askAt(e).wake()
	}
	if e != first && p.atPeriod() { // The ledger has to hear of the released requests.
		p.window.period.signal()
	}
}

// configure applies the mode and the rate that a division gives to this caller.
func (p *pacer) configure(now int64, d quota.Division) {
	rate, listed := d.Rates[p.Name]
	next := paced
	switch {
	case !d.Active, rate < 0:
		next = unpaced
	case !listed && p.Rank >= d.Floor:
		next = preferred
	}
	p.earn(now)
	if p.mode.Swap(next) != paced && next == paced {
		p.credit = 0
		// Requests that the caller queued before it was paced would delay all other callers.
		for e := p.queue.asks.Front(); e != nil; {
			a := askAt(e)
			e = e.Next()
			if a.pacer == p && a.patient {
				p.queue.unlink(a)
				p.hold(a)
			}
		}
	}
	p.rate = float64(max(rate, 0)) / quota.Second
	p.maxCredit = max(p.rate*float64(d.Burst), float64(2*p.queue.callers.shape.Usual))
	p.release(now)
	if p.held.Len() > 0 {
		askAt(p.held.Front()).wake()
	}
}
