package lease

import (
	"maps"
	"sync/atomic"

	"apiproxy.internal/shared/quota"
)

// One busy caller must not use up a limit that others need. So the node reports each caller's demand,
// and a quota.Divider, normally the leader's, returns a division: the rates to which callers are
// throttled ("paced"). pacer.go enforces those rates. Periods have ceilings instead; see ceiling.go.

// competingCallers are the callers of one limit at this node. The queue's lock guards the fields that
// are not atomic.
type competingCallers struct {
	// byCaller has a pacer for each caller that was active recently. Requests read the map without
	// a lock, so it is replaced and never changed. It is nil if callers do not compete.
	byCaller atomic.Pointer[map[Caller]*pacer]
	// refusing is true if a request was refused or had to wait since the last report.
	refusing atomic.Bool
	// standalone is true for a bucket or sliding window of a standalone node. Requests then run the Divider
	// themselves, the next time at nextDivision.
	standalone   atomic.Bool
	nextDivision atomic.Int64

	// shape describes the whole limit. It is empty for a period that is too long to be divided.
	shape quota.Shape
	// division has been in force since dividedAt. Every pacer in byCaller is configured by it.
	division  quota.Division
	dividedAt int64
	// localDivider takes the place of the leader's while the node has no leader.
	localDivider quota.Divider

	// number is that of the period in which the pacers count.
	number int64
	// terms are those of the newest response about the period.
	terms ceilingTerms
}

// Compete makes callers compete for the window, which shape describes. A long period has an empty
// shape, which ends the reports of its callers. Callers use the window through For.
func (w *Window) Compete(shape quota.Shape) {
	q := w.queue()
	q.mu.Lock()
	defer q.mu.Unlock()
	q.callers.shape = shape
	if shape.Rate == 0 {
		return
	}
	q.callers.standalone.Store(w.IsLocalBucket())
	q.callers.byCaller.CompareAndSwap(nil, &map[Caller]*pacer{})
}

func (w *Window) queue() *queue {
	if w.period != nil {
		return &w.period.queue
	}
	return &w.limiter.queue
}

// For returns the window as one caller uses it, with that caller's pacer in front. It returns the plain window if c
// is nil or callers do not compete.
func (w *Window) For(c *Caller) *Window {
	if c == nil {
		return w
	}
	w = w.current()
	q := w.queue()
	all := q.callers.byCaller.Load()
	if all == nil {
		return w
	}
	if p := (*all)[*c]; p != nil {
		return &p.window
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	more := maps.Clone(*q.callers.byCaller.Load())
	if more[*c] == nil {
		p := &pacer{Caller: *c, queue: q, window: *w, creditAt: q.callers.dividedAt, activeAt: -1}
		p.window.pacer = p
		more[*c] = p
		p.configure(p.creditAt, q.callers.division)
		q.callers.byCaller.Store(&more)
	}
	return &more[*c].window
}

// IsPaced reports whether the caller that was given to For is throttled for exceeding its fair share.
func (w *Window) IsPaced() bool { return w.pacer.is(paced) }

// contention returns the callers' demand for the next report. ok is false unless a request was refused or delayed,
// or a division is in force. It resets the counts of demand, and forgets idle callers.
func (q *queue) contention(now int64) (c quota.Contention, ok bool) {
	l := &q.callers
	c = quota.Contention{Shape: l.shape, Refusing: l.refusing.Swap(false), Queued: q.cost}
	ok = c.Refusing || l.division.Active
	q.forgetCallers(now, func(p *pacer) bool {
		demand := p.demand.Swap(0)
		active := demand > 0 || p.backlog > 0 || p.activeAt < 0
		if active {
			p.activeAt = now
		} else if now-p.activeAt > quota.Remember {
			return true
		}
		if ok && (active || !p.reported) {
			c.Flows = append(c.Flows, quota.Flow{Caller: p.Name, Rank: p.Rank, Offered: demand, Backlog: p.backlog})
		}
		p.reported = ok
		c.Refusing = c.Refusing || p.heldCost > 0
		return false
	})
	return c, ok
}

// forgetCallers visits all callers, and forgets those that are idle. The queue's lock must be held.
func (q *queue) forgetCallers(now int64, isIdle func(*pacer) bool) {
	var fewer map[Caller]*pacer
	all := *q.callers.byCaller.Load()
	for _, p := range all {
		if !isIdle(p) {
			continue
		}
		if fewer == nil {
			fewer = maps.Clone(all)
		}
		p.configure(now, quota.Division{}) // A request may still refer to the pacer.
		delete(fewer, p.Caller)
	}
	if fewer != nil {
		q.callers.byCaller.Store(new(fewer))
	}
}

// setDivision applies a division to all callers. The queue's lock must be held.
func (q *queue) setDivision(now int64, d quota.Division) {
	if q.callers.shape.Rate == 0 { // The limit is 0, so there is nothing to divide.
		d = quota.Division{}
	}
	q.callers.division, q.callers.dividedAt = d, now
	for _, p := range *q.callers.byCaller.Load() {
		p.configure(now, d)
	}
	q.serveLocked(now)
	q.wakeLocked()
}

// divideLocally divides this node's share among its callers, without a leader.
func (q *queue) divideLocally(now int64, c quota.Contention) {
	q.callers.localDivider.Report(now, "", c)
	q.setDivision(now, q.callers.localDivider.Division(now, "", q.source.level(now)))
}

// divideIfStandalone divides the limit on a standalone node, at most twice per tick. In a cluster,
// the reports and their responses do that.
func (q *queue) divideIfStandalone(now int64) {
	l := &q.callers
	next := l.nextDivision.Load()
	if !l.standalone.Load() || now < next || !l.nextDivision.CompareAndSwap(next, now+quota.Tick/2) {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if c, ok := q.contention(now); ok {
		q.divideLocally(now, c)
	}
}

// reportContention returns the contention to report to the leader. own is the node's share while
// the leader is silent, and zero otherwise. The node divides that share itself. Without a share it
// stops pacing once the last division is too old.
func (q *queue) reportContention(now int64, own quota.Holding) (quota.Contention, bool) {
	if q.callers.byCaller.Load() == nil {
		return quota.Contention{}, false
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	c, ok := q.contention(now)
	switch part := c; {
	case ok && own.Rate > 0:
		part.Shape.Rate, part.Shape.Capacity = own.Rate/1000, own.Capacity
		q.divideLocally(now, part)
	case q.callers.division.Active && now-q.callers.dividedAt > quota.StandbyAfter+quota.Tick:
		q.setDivision(now, quota.Division{})
	}
	return c, ok
}

func (q *queue) applyDivision(now int64, d quota.Division) {
	if q.callers.byCaller.Load() != nil {
		q.mu.Lock()
		defer q.mu.Unlock()
		q.setDivision(now, d)
	}
}

// Contention returns the callers' demand for the next report, or false if they do not compete.
func (l *Lease) Contention(now int64) (quota.Contention, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	var own quota.Holding
	if l.silence(now) > quota.StandbyAfter {
		own = quota.Holding{Rate: l.held.Rate, Capacity: max(l.held.Capacity, l.reclaimedCapacity())}
	}
	return l.queue.reportContention(now, own)
}

// Divide applies the leader's division.
func (l *Lease) Divide(now int64, d quota.Division) { l.queue.applyDivision(now, d) }
