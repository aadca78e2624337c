package lease

import (
	"container/list"
	"sync"
	"sync/atomic"

	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/limit"
)

// source is what a queue serves from. Amounts are micro-tokens.
type source interface {
	level(now int64) int64
	grant(now, cost int64) (Charge, limit.Decision)
	// due is the time until the level reaches cost without the leader; limit.Never if it does not.
	due(now, cost int64) int64
}

// queue are the requests that wait for a source. Safe for simultaneous use.
type queue struct {
	source   source
	patient  atomic.Int32  // the number of asks with a deadline
	refunds  atomic.Bool   // see Window.ExpectRefunds
	writes   atomic.Uint64 // odd between Period.BeginWrite and EndWrite
	callers  competingCallers
	activity activity

	lastDeadline atomic.Int64 // of the asks; see limiter.untilTurn

	mu     sync.Mutex
	asks   list.List // of *Ask, by arrival
	cost   int64     // of all
	news   bool      // somebody came since waits
	served uint64    // so far

	oversized int // the number of asks that need the permit
	permit    permit
}

// enter lets a request wait until a time that the source has refused by d. It is served at once
// if tokens have come since.
func (q *queue) enter(now, cost int64, d limit.Decision, t Turn, until, grace int64) *Ask {
	a := &Ask{queue: q, cost: cost, arrived: t.Arrived, rank: t.Rank, began: now, until: until, grace: grace, patient: t.Deadline != 0, oversized: t.Oversized, pacer: t.pacer, done: make(chan struct{}, 1), decision: d}
	a.writes = q.writes.Load()
	q.mu.Lock()
	defer q.mu.Unlock()
	isPaced := a.pacer.is(paced)
	a.paced = isPaced && a.pacer.tryCharge(now, cost)
	if a.pacer != nil {
		a.pacer.backlog += cost
	}
	if isPaced && !a.paced {
		a.pacer.hold(a)
		return a
	}
	q.link(a)
	q.serveLocked(now)
	return a
}

// insert puts a request behind those that arrived no later.
func insert(asks *list.List, a *Ask) *list.Element {
	for e := asks.Back(); e != nil; e = e.Prev() {
		if askAt(e).arrived <= a.arrived {
			return asks.InsertAfter(a, e)
		}
	}
	return asks.PushFront(a)
}

func (q *queue) link(a *Ask) {
	if q.asks.Len() == 0 || a.until > q.lastDeadline.Load() {
		q.lastDeadline.Store(a.until)
	}
	a.place = insert(&q.asks, a)
	if a.patient {
		q.patient.Add(1)
	}
	q.cost += a.cost
	if a.oversized {
		q.oversized++
	}
	q.news = true
	if a.pacer != nil && a.place == q.asks.Front() {
		a.wake()
	}
}

func (q *queue) unlink(a *Ask) {
	if a.held {
		a.pacer.held.Remove(a.place)
		a.pacer.heldCost -= a.cost
	} else {
		q.asks.Remove(a.place)
		if a.oversized {
			q.oversized--
		}
		q.cost -= a.cost
		if a.patient {
			q.patient.Add(-1)
		}
	}
	a.place, a.held = nil, false
}

func askAt(e *list.Element) *Ask {
	a, _ := e.Value.(*Ask)
	return a
}

// ahead is what the requests cost that are served before one that arrived then.
func (q *queue) ahead(arrived int64) int64 {
	q.mu.Lock()
	defer q.mu.Unlock()
	cost := q.cost
	for e := q.asks.Back(); e != nil && askAt(e).arrived > arrived; e = e.Prev() {
		cost -= askAt(e).cost
	}
	return cost
}

func (q *queue) remove(a *Ask) {
	q.unlink(a)
	if a.pacer != nil {
		a.pacer.backlog -= a.cost
	}
	if a.pacer != nil && a.decision.OK {
		a.pacer.count(&a.charge, a.paced)
	} else if a.paced {
		a.pacer.credit += float64(a.cost)
	}
}

// serve is for when the source has changed.
func (q *queue) serve(now int64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.serveLocked(now)
	q.wakeLocked()
}

// serveLocked gives those who wait what they want, as far as there is enough: see quota.Serve.
// Nobody overtakes while a request is patient, or cheap ones would starve an expensive one.
// One that waits for refunds, which may never come, holds up nobody.
func (q *queue) serveLocked(now int64) {
	first := q.asks.Front()
	if first == nil {
		return
	}
	level := q.source.level(now)
	for e := first; e != nil && level > 0; {
		a := askAt(e)
		e = e.Next()
		if a.cost <= level && q.grant(now, a) {
			level -= a.cost
		} else if q.patient.Load() > 0 && !q.refunds.Load() {
			break
		}
	}
	if q.asks.Front() != first {
		q.wakeLocked()
	}
}

func (q *queue) grant(now int64, a *Ask) bool {
	if a.oversized && !q.permit.isUsable() {
		return false
	}
	c, d := q.source.grant(now, a.cost)
	if d.OK && a.oversized {
		c.free = oversized
		q.permit.state = permitInUse
	}
	if d.OK { // nobody else was faster
		a.decision, a.charge, a.at = d, c, now
		q.remove(a)
		q.served++
		close(a.done)
	}
	return d.OK
}

// wake has the first request look again.
func (q *queue) wake() {
	if q.patient.Load() > 0 {
		q.mu.Lock()
		defer q.mu.Unlock()
		q.wakeLocked()
	}
}

func (q *queue) wakeLocked() {
	if e := q.asks.Front(); e != nil && q.patient.Load() > 0 {
		askAt(e).wake()
	}
}

// waited are those who were served, and those who wait.
func (q *queue) waited() uint64 {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.served + uint64(q.asks.Len())
}

// refuse ends the waiting of those who want more than that, unless they can wait for refunds
// or for the reset. Those that began to wait after recent wait for refunds even without a deadline.
func (q *queue) refuse(most, refunds, reset, recent int64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for e := q.asks.Front(); e != nil; {
		a := askAt(e)
		e = e.Next()
		awaitsRefunds := (a.patient || a.began > recent) && a.cost-refunds <= most
		awaitsReset := a.patient && a.until >= reset
		if a.cost > most && !awaitsRefunds && !awaitsReset {
			q.remove(a)
			close(a.done)
		}
	}
}

// prune ends the waiting of the last requests, as far as their turn cannot come in time.
func (q *queue) prune(now int64, turn func(cost, ahead int64) int64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for e := q.asks.Back(); e != nil; e = q.asks.Back() {
		a := askAt(e)
		if !a.patient || turn(a.cost, q.cost-a.cost) <= a.until-now {
			return
		}
		q.remove(a)
		close(a.done)
	}
}

// named notes which requests the report that is sent now names.
func (q *queue) named(now int64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for e, n := q.asks.Front(), 0; e != nil && n < quota.MaxWaits; e, n = e.Next(), n+1 {
		if a := askAt(e); a.told == 0 {
			a.told = now
		}
	}
}

// responded ends the grace of the requests that a report has named.
func (q *queue) responded(now, report int64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for e, n := q.asks.Front(), 0; e != nil && n < quota.MaxWaits; n++ {
		a := askAt(e)
		e = e.Next()
		if a.grace == 0 || a.told == 0 || a.told > report {
			continue
		}
		a.grace = 0
		if now >= a.until {
			q.remove(a)
			close(a.done)
		}
	}
}

// waiting reports whether somebody waits, and somebody whose cost waits has not told yet.
func (q *queue) waiting() (some, news bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.asks.Len() > 0, q.asks.Len() > 0 && q.news
}

// waits are the costs of the first who wait and, if they compete for a period, their callers.
func (q *queue) waits() (costs []int64, callers []string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.news = q.asks.Len() > quota.MaxWaits && q.patient.Load() == 0
	permitted := q.permit.isUsable()
	for e := q.asks.Front(); e != nil && len(costs) < quota.MaxWaits; e = e.Next() {
		a := askAt(e)
		if !a.oversized || permitted {
			costs = append(costs, a.cost)
			if a.pacer != nil && a.pacer.atPeriod() && q.callers.shape.Rate > 0 {
				callers = append(append(callers, make([]string, len(costs)-1-len(callers))...), a.pacer.Name)
			}
		}
		permitted = permitted && !a.oversized
	}
	return costs, callers
}

// first is what the first request costs, and whether none may overtake it.
func (q *queue) first() (cost int64, patient bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.patient.Load() == 0 {
		return 0, false
	}
	return askAt(q.asks.Front()).cost, true
}

// backlog is what all who wait cost, and whether one of them is patient.
func (q *queue) backlog() (cost int64, patient bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.cost, q.patient.Load() > 0
}
