package admission

import (
	"cmp"
	"slices"
	"time"

	"apiproxy.internal/dataplane/internal/lease"
	"apiproxy.internal/dataplane/internal/limit"
	"apiproxy.internal/dataplane/internal/outcome"
	"apiproxy.internal/dataplane/internal/protocol"
	"apiproxy.internal/shared/config"
)

// A request that Reserve has refused may wait for one quota, and holds nothing else meanwhile:
// tokens taken now and used seconds later would reach the provider together. The steps are
// Obstacles, Queue, Wait, and Reserve again, which checks everything and uses what the wait gave.

// Obstacle is the slowest quota between a request and one account.
type Obstacle struct {
	Destination
	Wait  int64 // nanoseconds until the request's turn
	Known bool  // false: only the leader knows, and Wait is all the time that the request has
	// Closed says that the provider has closed the window. There is no queue until it opens.
	Closed bool

	quota  *Quota
	window *Window // nil for the provider's limit
	cost   config.Units
}

// place is a request's place in the queue of a quota, and then what it got there.
type place struct {
	hold
	quota    *Quota // nil = the request has none
	cost     config.Units
	decision limit.Decision
}

// Obstacles lists, after a refused Reserve, the accounts whose turn can come within patience
// nanoseconds, the earliest first. It corrects the refusal if another quota, or a queue
// that has formed since, would refuse for longer.
func (t *Ticket) Obstacles(now, patience int64, r *Reservation, p *Provider, q *protocol.Request, elsewhere bool) (all []Obstacle) {
	if p.State(now) == outcome.Open {
		return nil
	}
	var ofLimit Obstacle
	if p.Limit != nil && !p.Limit.Quota.Unenforced {
		ofLimit = t.obstacle(now, patience, &p.Limit.Quota, nil, config.Unit)
	}
	if p.Accounts == nil {
		o, _ := t.slowestOfBudget(now, patience, ofLimit, nil)
		o.Destination = p.First()
		all = []Obstacle{o}
	}
	tried := Tried{Keys: t.Left.Keys}
	if elsewhere {
		tried = t.Left
	}
	t.pin.restrict(&tried)
	for a, key := p.Pick(now, &tried, false); a != nil; a, key = p.Pick(now, &tried, false) {
		r.Meter.Estimate(&a.Tariff, q)
		if o, ok := t.slowest(now, patience, ofLimit, a, &r.Meter); ok {
			o.Destination = Destination{a.Server, a, key}
			all = append(all, o)
		}
	}
	r.Direct(r.Destination, q)
	all = slices.DeleteFunc(all, func(o Obstacle) bool { return o.Wait == 0 }) // time does not help
	slices.SortStableFunc(all, func(a, b Obstacle) int { return cmp.Compare(a.Wait, b.Wait) })
	if len(all) > 0 {
		t.blame(now, &all[0])
	}
	return slices.DeleteFunc(all, func(o Obstacle) bool { return o.Wait > patience })
}

// slowest is the longer of o, the account's windows and the budget; false if one can never pay.
func (t *Ticket) slowest(now, patience int64, o Obstacle, a *Account, m *protocol.Meter) (Obstacle, bool) {
	for i, w := range a.Windows {
		if m.Least(i) > w.Most || w.Reassigned.Load() {
			return o, false
		}
		cost := w.deposit(now, m, i)
		left := w.Blocks(now, cost)
		if left > o.Wait {
			o = Obstacle{Wait: left, Known: true, Closed: true, quota: &w.Quota, window: w}
		}
		if cost == 0 {
			continue
		}
		if next := t.obstacle(now, patience, &w.Quota, w, cost); next.Wait > o.Wait && (next.Known || left == 0) {
			o = next
		}
	}
	return t.slowestOfBudget(now, patience, o, m)
}

func (t *Ticket) obstacle(now, patience int64, q *Quota, w *Window, cost config.Units) Obstacle {
	o := Obstacle{Wait: t.part(q).Estimate(now, int64(cost), t.Arrived), quota: q, window: w, cost: cost}
	o.Known = o.Wait < limit.Never && !t.part(q).Ended(now, int64(cost))
	switch refused := t.refusedBy(q) != nil; {
	case o.Known && refused:
		o.Wait = max(o.Wait, 1)
	case refused:
		o.Wait = max(patience, 1)
	case !o.Known:
		o.Wait = 0
	}
	return o
}

// refusedBy is the quota's refusal in the last Reserve; nil if there was none.
func (t *Ticket) refusedBy(q *Quota) *Decision {
	for i := len(t.Decisions) - 1; i >= 0 && t.Decisions[i].round == t.round; i-- {
		if d := &t.Decisions[i]; d.Quota == q && !d.OK {
			return d
		}
	}
	return nil
}

// blame makes an obstacle the refusal, if the caller would come back too early otherwise.
func (t *Ticket) blame(now int64, o *Obstacle) {
	if !o.Known || t.Refusal.Quota == nil || o.Wait <= t.Refusal.RetryAfter {
		return
	}
	t.Refusal = Refusal{}
	if o.Closed {
		t.refuseClosed(o.window, o.Wait)
		return
	}
	_, d := o.quota.Part.Take(now, 0)
	d.OK, d.RetryAfter = false, o.Wait
	t.decide(o.quota, d, o.cost)
	t.refuse(Exhausted, o.window, o.cost)
}

// Queue takes a place at an obstacle that is not Closed, and reports whether the turn can come
// before the deadline. Wait follows, and then Reserve or LeaveQueue.
func (t *Ticket) Queue(now int64, o *Obstacle, deadline int64) bool {
	d := limit.Decision{RetryAfter: o.Wait}
	if said := t.refusedBy(o.quota); said != nil {
		d = said.Decision
	}
	ask := t.part(o.quota).Queue(now, int64(o.cost), d, lease.Turn{Arrived: t.Arrived, Deadline: deadline})
	if ask == nil {
		return false
	}
	t.place, t.awaited, t.KeepsPlace = place{hold: hold{ask: ask}, quota: o.quota, cost: o.cost}, ask, true
	return true
}

// endQueue ends the wait. What it gave is kept for take.
func (t *Ticket) endQueue() {
	if t.place.ask == nil {
		return
	}
	t.place.decision = t.endAsk(&t.place.hold)
	if !t.place.decision.OK {
		t.place = place{}
	}
}

// LeaveQueue gives up the place, or gives back what it got and Reserve has not used.
func (t *Ticket) LeaveQueue(now int64) {
	if t.place.quota != nil {
		t.settle(now, &t.place.hold, 0)
		t.place = place{}
	}
}

// ask begins the short wait of a request that Take has refused; nil = there is none. Without its
// place, a request that has had its turn at one quota would start again at the end of the next.
func (t *Ticket) ask(part *lease.Window, cost config.Units, d limit.Decision) *lease.Ask {
	now := t.Clock() // read again, see overtaken
	if !t.KeepsPlace || t.round <= 1 && t.granted == 0 {
		return part.Ask(now, int64(cost), d)
	}
	return part.Queue(now, int64(cost), d, lease.Turn{Arrived: t.Arrived})
}

// Wait is what to wait for after Pending or Queue, and for how long at most; 0 = the wait is
// over. With again, Wait has to be called once more after that.
func (t *Ticket) Wait() (ready <-chan struct{}, patience time.Duration, again bool) {
	if t.awaited != nil {
		return t.awaited.Done(), time.Duration(t.awaited.Poll(t.Clock())), true
	}
	return t.claim.decided, trialPatience, false
}

// Direct sets the destination of an attempt that is not reserved, and its price there.
func (r *Reservation) Direct(to Destination, q *protocol.Request) {
	r.Destination = to
	if to.Account != nil {
		r.Meter.Estimate(&to.Account.Tariff, q)
	}
}
