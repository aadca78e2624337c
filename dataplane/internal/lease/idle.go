package lease

import (
	"sync"
	"sync/atomic"

	"apiproxy.internal/dataplane/internal/limit"
	"apiproxy.internal/shared/quota"
)

// Most budgets are idle, so their leases and parts are sparse: they are left out of reports until
// a request uses them. After IdleAfter without one they return everything, and once the leader
// confirms that they are left out again.

// IdleAfter is how long a node keeps its share of a budget that no request uses.
const IdleAfter = 60 * quota.Second

// Roster is shared by the sparse leases and parts of a node.
type Roster struct {
	Changes atomic.Uint64 // counts how often one has entered or left the reports
	Heard   atomic.Int64  // the newest report that a leader has responded to; 0 = none
}

// The states of an activity. One that is not sparse is always used.
const (
	used int32 = iota
	unused
	returning // until the leader confirms it
	asleep
)

// activity is whether requests use a lease or a part. Its owner's mutex guards all but state.
type activity struct {
	state  atomic.Int32
	roster *Roster // nil = not sparse
	owner  *sync.Mutex
	revive func(now int64) // prepares the owner for requests, under its mutex
	since  int64           // the last report that found it used, or when it began returning
}

func (a *activity) makeSparse(r *Roster, owner *sync.Mutex, revive func(int64)) {
	a.roster, a.owner, a.revive = r, owner, revive
	a.state.Store(asleep)
}

// use is called by requests.
func (a *activity) use(now int64) {
	if a.state.Load() != used {
		a.wake(now)
	}
}

func (a *activity) wake(now int64) {
	if a.state.CompareAndSwap(unused, used) {
		return
	}
	a.owner.Lock()
	defer a.owner.Unlock()
	a.wakeLocked(now)
}

func (a *activity) wakeLocked(now int64) {
	if a.state.Load() >= returning {
		a.revive(now)
	}
	if a.state.Swap(used) == asleep {
		a.roster.Changes.Add(1)
	}
}

// review comes before each report, and reports whether returning begins. Without a leader it
// never does: the share is needed then.
func (a *activity) review(now int64, busy, led bool) bool {
	switch {
	case a.roster == nil:
		return false
	case a.state.CompareAndSwap(used, unused), busy && a.state.Load() == unused:
	case now-a.since >= IdleAfter && led && a.state.CompareAndSwap(unused, returning):
		a.since = now
		return true
	default:
		return false
	}
	a.since = now
	return false
}

func (a *activity) isIdle() bool { return a.state.Load() >= returning }

func (a *activity) isLed(now int64) bool {
	return a.roster != nil && now-a.roster.Heard.Load() < quota.Fresh
}

// sleep takes the leader's confirmation of the report that was sent at nonce.
func (a *activity) sleep(nonce int64) {
	if nonce >= a.since && a.state.CompareAndSwap(returning, asleep) {
		a.roster.Changes.Add(1)
	}
}

// Sparse makes a new lease one of a budget.
func (l *Lease) Sparse(r *Roster) { l.queue.activity.makeSparse(r, &l.mu, l.revive) }

// revive begins like a new lease. Responses to earlier reports are void: the leader may have closed
// the account since.
func (l *Lease) revive(now int64) {
	l.start, l.leased, l.waiting = now, false, false
	l.last, l.standby = quota.Answer{Term: l.last.Term}, standby{}
	l.demand.at = now
	l.spare.Store(0)
	l.reshape(now, 0)
	l.bucket.Reshape(now, limit.Share{Low: 1}, 0) // a refusal causes a report
}

// reviewUse returns everything once the lease is idle.
func (l *Lease) reviewUse(now int64) {
	a := &l.queue.activity
	if a.roster == nil {
		return
	}
	if waiting, _ := l.queue.waiting(); a.review(now, waiting, a.isLed(now)) {
		l.drop(now)
		l.until = now
	}
}

// IsAsleep reports whether the lease is left out of reports.
func (l *Lease) IsAsleep() bool { return l.queue.activity.state.Load() == asleep }

// Sleep takes in that the leader has closed the account after the report that was sent at nonce.
func (l *Lease) Sleep(nonce int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.queue.activity.sleep(nonce)
}

// Sparse makes a new part one of a budget.
func (p *Period) Sparse(r *Roster) { p.queue.activity.makeSparse(r, &p.mu, p.revive) }

// revive lets requests wait for the leader, although it has not spoken of this part for long.
func (p *Period) revive(now int64) {
	p.expected, p.demand.at = p.queue.activity.roster.Heard.Load(), now
	p.outdated.Store(true)
}

// reviewUse reports whether the part is idle. A debt that can be paid keeps it in use, as does an
// estimate that is not settled.
func (p *Period) reviewUse(now int64) (idle bool) {
	a := &p.queue.activity
	if a.roster == nil {
		return false
	}
	waiting, _ := p.queue.waiting()
	owes := p.piece.Load().bucket.Balance(now) < 0 && p.elsewhere.Load() > 0
	a.review(now, waiting || owes || p.piece.Load().estimates.Load() > 0, p.alone || a.isLed(now))
	if a.isIdle() {
		p.answer.Keep = 0
	}
	return a.isIdle()
}

// recall puts a sleeping part back into the reports, if it knows something that a new leader's
// store may have lost.
func (p *Period) recall() {
	a := &p.queue.activity
	if a.state.Load() != asleep {
		return
	}
	p.recap = true
	if p.total > 0 || p.answer.Foreign != 0 || p.answer.Corrected != 0 {
		a.state.Store(returning)
		a.roster.Changes.Add(1)
	}
}

// IsAsleep reports whether the part is left out of reports.
func (p *Period) IsAsleep() bool { return p.queue.activity.state.Load() == asleep }

// Sleep takes in that the leader needs nothing more after the report that was sent at nonce.
func (p *Period) Sleep(nonce int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.queue.activity.sleep(nonce)
}
