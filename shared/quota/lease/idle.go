package lease

import (
	"sync"
	"sync/atomic"

	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/limit"
)

// Most callers' budgets are idle, and would bloat the node's reports to the leader. So a budget's Lease
// or Period is "sparse": omitted from reports while idle. After IdleAfter without a request it returns
// its whole share. Once the leader has confirmed that, it is omitted ("asleep") until the next request.

// IdleAfter is how long a node keeps its share of a budget that no request uses.
const IdleAfter = 60 * quota.Second

// Roster is the state that all sparse Leases and Periods of a node share.
type Roster struct {
	// Changes counts how often one of them has entered or left the reports.
	Changes atomic.Uint64
	// Heard is the send time of the newest report that a leader has responded to, or 0.
	Heard atomic.Int64

	idle idleBudgets
}

// These are the states of an activity. It goes through them in this order, and a request moves it
// back to used from any of them. An activity that is not sparse always stays in used.
const (
	// used means that a request has come since the last report.
	used int32 = iota
	// unused means that none has come, but the share is kept.
	unused
	// returning means that the share was given up, and reports say so until the leader confirms it.
	returning
	// asleep means that reports leave the budget out. A leader can move a Period back to
	// returning; see reportToNewLeader and ResumeReports.
	asleep
)

// activity tracks whether requests use a Lease or a Period, which is called its owner.
type activity struct {
	// state is read by requests without a lock. Whenever it leaves or returns to asleep,
	// roster.Changes grows.
	state atomic.Int32
	// roster is nil unless the owner is sparse.
	roster *Roster
	// owner is the owner's mutex. It guards since, and every change of state except those between
	// used and unused.
	owner *sync.Mutex
	// revive prepares an idle owner for requests. It is called with the mutex held.
	revive func(now int64)
	// since is the time of the last report that found the owner in use, or when returning began.
	since int64
	// wokeAt is when a request last found the owner idle. The owner's mutex guards it.
	wokeAt int64
	// name is that of the owner's window. It is empty if the owner takes no idle share.
	name string
}

func (a *activity) makeSparse(r *Roster, owner *sync.Mutex, revive func(int64)) {
	a.roster, a.owner, a.revive = r, owner, revive
	a.state.Store(asleep)
}

// use records that a request uses the owner, and wakes it if it was idle.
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
		a.wokeAt = now
		a.revive(now)
	}
	if a.state.Swap(used) == asleep {
		a.roster.Changes.Add(1)
	}
}

// review advances the state before each report, and reports whether returning begins. busy keeps
// the owner in use even without new requests. Returning never begins without a leader, because the
// node needs its share then.
func (a *activity) review(now int64, busy, hasLeader bool) bool {
	switch {
	case a.roster == nil:
		return false
	case a.state.CompareAndSwap(used, unused), busy && a.state.Load() == unused:
	case now-a.since >= IdleAfter && hasLeader && a.state.CompareAndSwap(unused, returning):
		a.since = now
		return true
	default:
		return false
	}
	a.since = now
	return false
}

func (a *activity) isIdle() bool { return a.state.Load() >= returning }

func (a *activity) hasLeader(now int64) bool {
	return a.roster != nil && now-a.roster.Heard.Load() < quota.Fresh
}

// sleep leaves the owner out of later reports, if the leader has confirmed a report that was sent (at sentAt) after
// the share was given up.
func (a *activity) sleep(sentAt int64) {
	if sentAt >= a.since && a.state.CompareAndSwap(returning, asleep) {
		a.roster.Changes.Add(1)
	}
}

// resumeReports moves a sleeping owner back to returning.
func (a *activity) resumeReports() {
	if a.state.CompareAndSwap(asleep, returning) {
		a.roster.Changes.Add(1)
	}
}

// Sparse makes reports leave a new lease out while it is idle. It is used for budgets.
func (l *Lease) Sparse(r *Roster) { l.queue.activity.makeSparse(r, &l.mu, l.revive) }

// revive resets the lease to the state of a new one. Responses to earlier reports are ignored from
// then on, because the leader may have forgotten the lease since.
func (l *Lease) revive(now int64) {
	l.start, l.leased, l.waiting = now, false, false
	l.last, l.standby = quota.Answer{Term: l.last.Term}, standby{}
	l.demand.at = now
	l.spare.Store(0)
	l.reshape(now, 0)
	l.bucket.Reshape(now, limit.Share{Low: 1}, 0) // The first refusal then triggers a report.
	l.takeIdleShare(now)
}

// reviewUse gives up the share once the lease is idle. A lease in use may take an idle share; see
// idleshare.go.
func (l *Lease) reviewUse(now int64) {
	a := &l.queue.activity
	if a.roster == nil {
		return
	}
	if waiting, _ := l.queue.waiting(); a.review(now, waiting, a.hasLeader(now)) {
		l.drop(now)
		l.until = now
	}
	if !a.isIdle() {
		l.takeIdleShare(now)
	}
}

// IsAsleep reports whether the lease is left out of reports.
func (l *Lease) IsAsleep() bool { return l.queue.activity.state.Load() == asleep }

// Sleep omits the lease from later reports. The leader has confirmed that the node held nothing at
// sentAt.
func (l *Lease) Sleep(sentAt int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.queue.activity.sleep(sentAt)
}

// Sparse makes reports leave a new Period out while it is idle. It is used for budgets.
func (p *Period) Sparse(r *Roster) { p.queue.activity.makeSparse(r, &p.mu, p.revive) }

// revive prepares an idle Period for requests. Its own figures are too old to refuse one, so requests wait for the
// leader if that has lately responded to any report.
func (p *Period) revive(now int64) {
	p.expected, p.demand.at = p.queue.activity.roster.Heard.Load(), now
	p.outdated.Store(true)
	p.takeIdleShare(now)
}

// reviewUse reports whether the Period is idle. A debt that can still be paid keeps it in use, and
// so does an estimate that is not settled.
func (p *Period) reviewUse(now int64) (idle bool) {
	a := &p.queue.activity
	if a.roster == nil {
		return false
	}
	waiting, _ := p.queue.waiting()
	owes := p.piece.Load().bucket.Balance(now) < 0 && p.elsewhere.Load() > 0
	a.review(now, waiting || owes || p.piece.Load().estimates.Load() > 0, p.alone || a.hasLeader(now))
	if a.isIdle() {
		p.answer.Keep = 0 // The report then returns all units.
	}
	return a.isIdle()
}

// reportToNewLeader puts a sleeping Period back into the reports if it knows totals that the new
// leader's store may have lost.
func (p *Period) reportToNewLeader() {
	a := &p.queue.activity
	if a.state.Load() != asleep {
		return
	}
	p.recap = true // Reports mark the figures as an earlier leader's.
	if p.total > 0 || p.answer.Foreign != 0 || p.answer.Corrected != 0 {
		a.resumeReports()
	}
}

// ResumeReports puts a sleeping Period back into the reports until the next Sleep.
func (p *Period) ResumeReports() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.queue.activity.resumeReports()
}

// IsAsleep reports whether the Period is left out of reports.
func (p *Period) IsAsleep() bool { return p.queue.activity.state.Load() == asleep }

// Sleep is Lease.Sleep for a Period.
func (p *Period) Sleep(sentAt int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.queue.activity.sleep(sentAt)
}
