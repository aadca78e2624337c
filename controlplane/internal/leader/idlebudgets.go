package leader

import (
	"maps"
	"slices"
	"time"

	"apiproxy.internal/controlplane/internal/membership"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/period"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/wire"
)

// Nodes hold no share of an idle budget (a caller's quota), but must serve that caller if they lose their
// leader. So the leader sends all nodes the remainder of each budget. See quota.IdleBudget.

// idleBudgets has those remainders, and says which ones to recompute ("review"). An unused period is reviewed only
// when it ends, and an unused bucket or sliding window not at all once it is full.
type idleBudgets struct {
	log idleLog
	// periods has the names of the budgets' periods, in order. periodEnds has the end of each as of
	// its last review, in nanoseconds since 1970.
	periods    []string
	periodEnds map[string]int64
	// leases has the budgets' buckets and sliding windows that may be served without a leader, each with the
	// nanoseconds for which it may.
	leases map[string]int64
	// changing has the windows in leases whose remainder can change, because they are not full or nodes hold a
	// part. The value is true if a node has used the window since the last review, which the next one then skips.
	changing map[string]bool
}

func newIdleBudgets() idleBudgets {
	return idleBudgets{log: idleLog{byName: make(map[string]*idleChange)}, periodEnds: make(map[string]int64)}
}

// configureIdleBudgets applies a new configuration.
func (l *Leader) configureIdleBudgets(now time.Time) {
	idle := &l.idle
	idle.periods = slices.DeleteFunc(slices.Clone(l.periods.book.Names()), func(name string) bool { return !config.IsBudget(name) })
	clear(idle.periodEnds)
	idle.leases = make(map[string]int64)
	idle.changing = make(map[string]bool)
	for name, p := range limitsOf(l.doc) {
		if config.IsBudget(name) && p.OnDisconnect != quota.Closed {
			idle.leases[name] = p.Lease()
			idle.changing[name] = false
		}
	}
	for _, name := range slices.Sorted(maps.Keys(idle.log.byName)) {
		if idle.leases[name] == 0 && idle.log.get(name).Rate != (quota.IdleRate{}) {
			idle.log.set(name, quota.IdleBudget{})
		}
	}
	l.reviewIdleBudgets(now)
}

// reviewIdleBudgets recomputes the remainders of the periods that have ended, and of the changing rates that no
// node has used since the last call. Call it once a second. Other changes of a period follow its writes.
func (l *Leader) reviewIdleBudgets(now time.Time) {
	idle, timeOfDay := &l.idle, l.wall(now).UnixNano()
	if l.periods.book.SetClusterSize(l.present) {
		clear(idle.periodEnds) // The remainder of a small budget has one request for each node.
	}
	for _, name := range idle.periods {
		if timeOfDay >= idle.periodEnds[name] {
			l.reviewIdlePeriod(now, name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(idle.changing)) { // for deterministic simulations
		if idle.changing[name] {
			idle.changing[name] = false
		} else {
			l.reviewIdleRate(now, name)
		}
	}
}

func (l *Leader) reviewIdlePeriod(now time.Time, name string) {
	idle := &l.idle
	if !l.periods.open || idle.leases[name] != 0 { // After an edit, the name may be that of a bucket.
		return
	}
	left := l.periods.book.Ledger(name).Unpromised(l.wall(now))
	idle.periodEnds[name] = left.End
	if idle.log.get(name).Period.At(l.wall(now).UnixNano()) != left {
		idle.log.set(name, quota.IdleBudget{Period: left})
	}
}

// silentAfter is the silence from which a node's idle shares are kept back. It is just over the pause between the
// reports of an idle cluster, because the other nodes can spend the budget meanwhile.
const silentAfter = time.Duration(quota.IdleTick + 2*quota.Tick)

// listSilent lists the nodes that may have spent idle shares of periods.
func (l *Leader) listSilent(now time.Time) {
	before := l.periods.silent
	l.periods.silent = nil
	if !l.periods.budgets {
		return
	}
	unheard := l.members.MayServeUnheard(l.clock(now), silentAfter)
	for _, m := range unheard {
		node := period.SilentNode{ID: m.ID, Since: l.wall(now).Add(-time.Duration(l.clock(now) - m.Seen)), Nodes: l.present}
		if i := slices.IndexFunc(before, func(s period.SilentNode) bool { return s.ID == m.ID }); i >= 0 {
			node = before[i]
		} else {
			node.Nodes += goneSince(unheard, m.Seen-int64(silentAfter))
		}
		l.periods.silent = append(l.periods.silent, node)
	}
}

// goneSince counts the nodes that are gone but were heard after since. A node that fell silent with them had
// divided its budgets by a count that included them.
func goneSince(nodes []membership.Node, since int64) (count int) {
	for _, n := range nodes {
		if n.State == status.Gone && n.Seen >= since {
			count++
		}
	}
	return count
}

// endSilence asks a node that reports again for the budgets of which a share is kept back for it.
func (l *Leader) endSilence(node string) {
	if i := slices.IndexFunc(l.periods.silent, func(s period.SilentNode) bool { return s.ID == node }); i >= 0 {
		l.periods.silent = slices.Delete(l.periods.silent, i, i+1)
		l.requestReports()
	}
}

// refillSteps is the number of steps in which a refilling window's tokens are announced, to save updates.
const refillSteps = 8

func (l *Leader) reviewIdleRate(now time.Time, name string) {
	s := l.limits[name].Status(l.clock(now))
	var left quota.IdleRate
	if s.Pool.Rate > 0 && s.Pool.Capacity > 0 {
		left = quota.IdleRate{Rate: s.Pool.Rate, Capacity: s.Pool.Capacity, Tokens: s.Pool.Capacity, Window: s.Window, Hold: l.idle.leases[name]}
	}
	if level := max(s.Level, 0); level < left.Capacity {
		left.Tokens = level - level%max(left.Capacity/refillSteps, 1)
	}
	l.idle.log.set(name, quota.IdleBudget{Rate: left})
	if left.Tokens == s.Capacity && s.Held == (quota.Holding{}) {
		delete(l.idle.changing, name)
	}
}

// withdrawIdleRates sets the remainder of each budget's rate in a report to zero. The nodes that use a rate get all
// of it, so nothing is left for idle shares.
func (l *Leader) withdrawIdleRates(r *wire.Report) {
	idle := &l.idle
	if len(idle.leases) == 0 {
		return
	}
	var names []string
	for name := range r.Limits {
		if idle.leases[name] != 0 && !idle.changing[name] {
			names = append(names, name)
		}
	}
	slices.Sort(names) // for deterministic simulations
	for _, name := range names {
		idle.changing[name] = true
		idle.log.set(name, quota.IdleBudget{})
	}
}

// idleBudgetsFor returns the changes of remainders that a node has not received. It is nil if no budget ever had
// one.
func (l *Leader) idleBudgetsFor(now time.Time, r *wire.Report) *quota.IdleBudgets {
	if len(l.idle.log.changes) == 0 {
		return nil
	}
	version := r.IdleVersion
	if r.Epoch != l.epoch {
		version = 0
	}
	response := &quota.IdleBudgets{TimeOfDay: l.wall(now).UnixNano()}
	response.Changed, response.Version = l.idle.log.after(version)
	return response
}
