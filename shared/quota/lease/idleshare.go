package lease

import (
	"sync"

	"apiproxy.internal/shared/quota"
)

// Nothing is set aside for a caller's idle budget, so its requests would be refused while the leader is
// unavailable. The node takes an idle share instead: with N nodes, 1/(2N) of the remainder that the
// leader last reported (quota.IdleBudget). From then on that is an ordinary standby share, which is
// saved, expires and is reported like any other.

// wakeTimeout is how long a request for an idle budget waits for any response before the node takes its
// idle share. It is less than the timeout of requests (patience), so none is refused in the first second
// of an outage.
const wakeTimeout = 300 * quota.Second / 1000

// idleBudgets is the node's copy of the current leader's figures for idle budgets. It is not saved, so a
// restarted node cannot take the same share again.
type idleBudgets struct {
	mu sync.Mutex
	// left has every change up to version, by the name of the window; nil if there is none.
	left    map[string]quota.IdleBudget
	version uint64
	newest  idleResponse
}

// idleResponse describes the leader's newest response. The size and the expiry of idle shares follow from it.
type idleResponse struct {
	// The report was sent at sentAt, and the response arrived at receivedAt. In between, the leader's
	// clock showed timeOfDay.
	sentAt, receivedAt, timeOfDay int64
	// nodes is the size of the cluster, at least 1.
	nodes int64
}

func (r idleResponse) part(amount, unit int64) int64 { return quota.IdleShare(amount, r.nodes, unit) }

// until returns the expiry of a share that lasts for hold, allowing for clock drift.
func (r idleResponse) until(hold int64) int64 { return r.sentAt + hold - hold/quota.Drift }

// ApplyIdleBudgets applies the current leader's response to a report.
func (r *Roster) ApplyIdleBudgets(now, sentAt int64, nodes int, response *quota.IdleBudgets) {
	b := &r.idle
	b.mu.Lock()
	defer b.mu.Unlock()
	if sentAt >= b.newest.sentAt {
		b.newest = idleResponse{sentAt: sentAt, receivedAt: now, timeOfDay: max(response.TimeOfDay, 0), nodes: int64(max(nodes, 1))}
	}
	if response.Version <= b.version {
		return
	}
	b.version = response.Version
	if b.left == nil {
		b.left = map[string]quota.IdleBudget{}
	}
	for name, left := range response.Changed {
		b.left[name] = left.Sane()
	}
}

// ResetIdleBudgets forgets the previous leader's figures.
func (r *Roster) ResetIdleBudgets() {
	b := &r.idle
	b.mu.Lock()
	defer b.mu.Unlock()
	b.left = nil
	b.version = 0
	b.newest = idleResponse{}
}

// IdleVersion is the value for wire.Report.IdleVersion.
func (r *Roster) IdleVersion() uint64 {
	r.idle.mu.Lock()
	defer r.idle.mu.Unlock()
	return r.idle.version
}

// leftWithoutLeader returns the remainder of the budget's window, and the response that stated it. Both are zero
// while the node has a leader.
func (a *activity) leftWithoutLeader(now int64) (quota.IdleBudget, idleResponse) {
	if a.name == "" {
		return quota.IdleBudget{}, idleResponse{}
	}
	b := &a.roster.idle
	b.mu.Lock()
	defer b.mu.Unlock()
	silent := now-b.newest.receivedAt >= quota.StandbyAfter
	timedOut := b.newest.receivedAt < a.wokeAt && now-a.wokeAt >= wakeTimeout
	if !silent && !timedOut {
		return quota.IdleBudget{}, idleResponse{}
	}
	return b.left[a.name], b.newest
}

// AllowIdleShare lets a sparse Period take its idle share of the window with that name. Call it
// before the first request.
func (p *Period) AllowIdleShare(name string) { p.queue.activity.name = name }

// takeIdleShare makes the idle share the node's standby share (its promise), if it has neither one nor a
// leader. That needs a standby file (fileID) in which to record spending; see periodstandby.go.
func (p *Period) takeIdleShare(now int64) {
	s := &p.standby
	if s.promise.Hold > 0 || s.fileID == "" || p.leaving {
		return
	}
	budget, response := p.queue.activity.leftWithoutLeader(now)
	left := budget.Period.At(response.timeOfDay)
	if left.Terms.Hold == 0 || now >= response.until(left.Terms.Hold) || left.Number < p.piece.Load().number {
		return
	}
	const unit = quota.Token / micro
	terms := left.Terms
	terms.Ceiling = response.part(terms.Ceiling, unit)
	terms.Next = response.part(terms.Next, unit)
	terms.Step = response.part(terms.Step, unit)
	remaining := min(left.End-response.timeOfDay, quota.Forever/4) // The cap prevents overflow.
	end := response.sentAt + remaining - remaining/quota.Drift
	if left.Number > p.piece.Load().number {
		p.begin(now, left.Number, end)
		p.answer = quota.PeriodAnswer{Usual: p.answer.Usual}
		p.outdated.Store(true)
	}
	p.piece.Load().finish(end)
	if p.outdated.Load() {
		p.elsewhere.Store(terms.Ceiling)
	}
	// Ceiling includes the node's past reservations, but the leader has deducted those that it has counted.
	terms.Ceiling += s.counted
	s.promise = HeldPromise{
		PromiseTerms: terms,
		Of:           left.Number,
		Until:        response.until(terms.Hold),
		Earliest:     end,
		Latest:       response.receivedAt + quota.Stretch(remaining),
	}
	s.beginsAt = now
}

// AllowIdleShare lets a sparse Lease take its idle share of the window with that name. Call it before
// the first request.
func (l *Lease) AllowIdleShare(name string) { l.queue.activity.name = name }

// takeIdleShare makes the idle share the node's lease, if it has neither a lease nor a leader. A
// leader then treats it like the lease of a restarted node.
func (l *Lease) takeIdleShare(now int64) {
	if l.leased || l.leaving {
		return
	}
	budget, response := l.queue.activity.leftWithoutLeader(now)
	left := budget.Rate
	if left.Hold == 0 || now >= response.until(left.Hold) {
		return
	}
	share := quota.Holding{Rate: response.part(left.Rate, 1), Capacity: response.part(left.Capacity, quota.Token)}
	tokens := response.part(left.Tokens, quota.Token)
	if share.Capacity == 0 {
		return
	}
	// The leader's ledger does not include this share. With term 0 the leader starts a new entry for the
	// node, and responses to earlier reports are ignored.
	l.start = now
	l.last = quota.Answer{TargetRate: share.Rate, Reserve: share.Capacity}
	if left.Window > 0 {
		l.last.Stamp = -1 // A sliding window is pooled (standby.go), which any Stamp but 0 marks.
		l.last.Standby = share.Capacity
		l.last.Window = left.Window
		l.standby = standby{beginsAt: now}
		share.Capacity = tokens // beginStandby adds the other slots as just used.
	}
	// The lease begins as if the leader had been silent for quota.Fresh; see expiry.go.
	l.leased = true
	l.aged = true
	l.renewed = now - quota.Fresh
	l.until = response.until(left.Hold)
	l.held = share
	l.received = l.received.Plus(quota.Part{Holding: share})
	l.reshape(now, tokens)
	l.expire(now)
}
