package lease

import (
	"container/list"
	"sync/atomic"

	"apiproxy.internal/dataplane/internal/limit"
	"apiproxy.internal/shared/quota"
)

// Caller competes with others for limits.
type Caller struct {
	Name string
	Rank int // see config.Caller.Rank
}

// standing is how a caller is treated at a limit.
type standing = int32

const (
	unpaced   standing = iota // nobody competes
	preferred                 // it wants no more than its part: its requests wait briefly, ahead of others
	paced                     // it gets its rate and no more
)

const (
	// precedence is how long a preferred request waits that would otherwise be refused at once.
	precedence = patience
	// rankStep moves a request ahead of all that are of a lower rank.
	rankStep = 1 << 50
)

// lane is one caller's way to a limit. Amounts are micro-tokens.
type lane struct {
	Caller
	window   Window // the caller's view of the limit
	queue    *queue
	offered  atomic.Int64 // since the last report
	standing atomic.Int32

	// The queue's lock guards the rest.
	rate     float64 // per nanosecond
	most     float64 // of credit
	credit   float64 // a request passes unless it is below 0
	at       int64   // of credit
	held     list.List
	heldCost int64
	backlog  int64 // held or not
	used     int64 // the last report with demand
	told     bool  // in this contention
}

// place is where a request that arrived then stands in queues. l may be nil.
func (l *lane) place(arrived int64) int64 {
	if l == nil {
		return arrived
	}
	return arrived - int64(l.Rank)*rankStep
}

func (l *lane) is(s standing) bool { return l != nil && l.standing.Load() == s }

// due is the time until the pace lets another request pass.
func (l *lane) due(now int64) int64 {
	if now > l.at {
		l.credit, l.at = min(l.credit+l.rate*float64(now-l.at), l.most), now
	}
	if l.rate == 0 {
		return limit.Never
	}
	return int64(min(max(-l.credit, 0)/l.rate, float64(quota.Remember)))
}

// pass charges a new request to the pace, unless it has to wait for it.
func (l *lane) pass(now, cost int64) bool {
	if l.held.Len() > 0 || l.due(now) > 0 {
		return false
	}
	l.credit -= float64(cost)
	return true
}

// take is Window.Take.
func (l *lane) take(now, cost int64) (c Charge, d limit.Decision) {
	q, w := l.queue, &l.window
	l.offered.Add(cost * micro)
	q.divideAlone(now)
	if !l.is(paced) {
		return w.take(now, cost)
	}
	q.mu.Lock()
	passes := l.pass(now, cost*micro)
	q.mu.Unlock()
	if !passes {
		_, d = w.take(now, 0)
		d.OK, d.Remaining, d.RetryAfter = false, 0, max(w.Estimate(now, cost, now), quota.Tick)
		return c, d
	}
	c, d = w.take(now, cost)
	if d.OK {
		c.lane = l
	} else {
		l.refund(cost * micro)
	}
	return c, d
}

// enter is Window.Queue.
func (l *lane) enter(now, cost int64, d limit.Decision, t Turn) (a *Ask) {
	patient := t.Deadline != 0
	t.Arrived = l.place(t.Arrived)
	if l.window.current() == &l.window { // else the limit was renamed just now
		t.lane = l
	}
	if !patient && l.is(preferred) {
		t.Deadline = now + precedence
	}
	if !l.is(paced) || l.admits(now) || patient && now+l.estimate(now) <= t.Deadline {
		a = l.window.enter(now, cost, d, t)
	}
	if a == nil || patient {
		l.queue.lanes.refusing.Store(true)
	}
	return a
}

func (l *lane) refund(amount int64) {
	l.queue.mu.Lock()
	defer l.queue.mu.Unlock()
	l.credit = min(l.credit+float64(amount), l.most)
}

// estimate is the least time until the pace lets a new request pass: the rate may rise to the
// whole limit's at any moment.
func (l *lane) estimate(now int64) int64 {
	if !l.is(paced) {
		return 0
	}
	l.queue.mu.Lock()
	defer l.queue.mu.Unlock()
	l.due(now)
	if l.queue.lanes.shape.Resets {
		return 0
	}
	rate := max(l.rate, float64(l.queue.lanes.shape.Rate)/quota.Second)
	return int64(min((float64(l.heldCost)+max(-l.credit, 0))/rate, float64(limit.Never/2)))
}

// admits reports whether a request that is not patient has any use in waiting.
func (l *lane) admits(now int64) bool {
	l.queue.mu.Lock()
	defer l.queue.mu.Unlock()
	return l.held.Len() == 0 && l.due(now) == 0
}

// hold keeps a waiting request out of the limit's queue until the pace lets it pass.
func (l *lane) hold(a *Ask) {
	a.place, a.held = insert(&l.held, a), true
	l.heldCost += a.cost
}

// release moves held requests to the limit's queue, as far as the pace allows.
func (l *lane) release(now int64) {
	first := l.held.Front()
	for e := first; e != nil && (!l.is(paced) || l.due(now) == 0); e = l.held.Front() {
		a := askAt(e)
		l.queue.unlink(a)
		l.queue.link(a)
		if l.is(paced) {
			l.credit, a.paced = l.credit-float64(a.cost), true
		}
	}
	if e := l.held.Front(); e != nil && e != first {
		askAt(e).wake()
	}
}

// configure brings a division into force.
func (l *lane) configure(now int64, d quota.Division) {
	rate, listed := d.Rates[l.Name]
	next := paced
	switch {
	case !d.Active, rate < 0:
		next = unpaced
	case !listed && l.Rank >= d.Floor:
		next = preferred
	}
	l.due(now)
	if l.standing.Swap(next) != paced && next == paced {
		l.credit = 0
		for e := l.queue.asks.Front(); e != nil; { // a backlog from before would delay all others
			a := askAt(e)
			e = e.Next()
			if a.lane == l && a.patient {
				l.queue.unlink(a)
				l.hold(a)
			}
		}
	}
	l.rate = float64(max(rate, 0)) / quota.Second
	l.most = max(l.rate*float64(d.Burst), float64(2*l.queue.lanes.shape.Usual))
	l.release(now)
	if l.held.Len() > 0 {
		askAt(l.held.Front()).wake()
	}
}
