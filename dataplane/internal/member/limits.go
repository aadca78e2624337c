package member

import (
	"cmp"
	"math"
	"slices"
	"sync"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/lease"
)

// Limits are the leases of the cluster's limits that this node has or had, by their
// name on the wire. They outlive the configuration: a limit that is taken out keeps its
// lease, so that putting it back refills nothing. Safe for simultaneous use.
type Limits struct {
	lowWater chan<- struct{}
	roster   *lease.Roster

	mu      sync.Mutex
	leases  []named[*lease.Lease] // by name; replaced, never changed
	active  awake[*lease.Lease]
	saved   map[string]quota.Saved // of the process before, while it may be of use
	resumed bool                   // nobody leads: leases begin with what was saved
}

// named is something with its name.
type named[T any] struct {
	name string
	x    T
}

// place is where a name is among others, in order.
func place[T any](all []named[T], name string) (i int, found bool) {
	return slices.BinarySearchFunc(all, name, func(n named[T], name string) int { return cmp.Compare(n.name, name) })
}

// add is all with one more; all stays as it is, for those who read it.
func add[T any](all []named[T], i int, name string, x T) []named[T] {
	return slices.Insert(slices.Clone(all), i, named[T]{name, x})
}

// Lease is the lease of a limit, made at its first use.
func (l *Limits) Lease(now int64, name string) *lease.Lease {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.get(now, name)
}

func (l *Limits) get(now int64, name string) *lease.Lease {
	i, found := place(l.leases, name)
	if found {
		return l.leases[i].x
	}
	x := lease.New(now, l.lowWater)
	if config.IsBudget(name) {
		x.Sparse(l.roster)
		x.AllowIdleShare(name)
	}
	l.leases = add(l.leases, i, name, x)
	l.restore(now, name, x)
	return x
}

func (l *Limits) restore(now int64, name string, x *lease.Lease) {
	if saved, ok := l.saved[name]; ok && l.resumed {
		x.Restore(now, saved)
	}
}

// awake are all but those of idle budgets, which hold nothing.
func (l *Limits) awake() []named[*lease.Lease] {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.active.among(l.leases, l.roster.Changes.Load())
}

// resume lets the leases go on where the process before has left them, those of limits
// that the configuration does not name (yet) too: what is not in a report the leader
// takes for free. It is for a node that finds no leader: one that leads may have found
// that process dead and given its shares to others.
func (l *Limits) resume(now int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.resumed = true
	for name := range l.saved {
		l.restore(now, name, l.get(now, name))
	}
}

// forgo drops what the process before has left: there is a leader.
func (l *Limits) forgo() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.resumed {
		l.saved = nil
	}
}

// revoke ends the leases that go on where the process before has left them, and drops
// what it has left: others have them. What a leader has given to this process stays.
func (l *Limits) revoke(now int64) {
	l.mu.Lock()
	l.saved, l.resumed = nil, false
	l.mu.Unlock()
	for _, n := range l.awake() {
		n.x.Revoke(now)
	}
}

// urgentAt is when a lease that has run low should be reported, without a heartbeat. If
// tokens are scarce, all nodes run low all the time: the more there are, the fewer reports
// each sends beside its heartbeats, and from a hundred on none.
func (l *Limits) urgentAt(nodes int) int64 {
	scarce := max(quota.Tick/2, int64(nodes)*quota.Tick/100)
	at := int64(math.MaxInt64)
	for _, n := range l.awake() {
		at = min(at, n.x.UrgentAt(scarce))
	}
	return at
}

// report is what the next report says of the limits; urgent is false at a heartbeat.
// What it hands back is out of the buckets.
func (l *Limits) report(now int64, urgent bool) map[string]quota.Report {
	all := l.awake()
	reports := make(map[string]quota.Report, len(all))
	for _, n := range all {
		reports[n.name] = n.x.Report(now, urgent)
	}
	return reports
}

// giveBack is the last report: everything unspent goes back.
func (l *Limits) giveBack(now int64) map[string]quota.Report {
	all := l.awake()
	reports := make(map[string]quota.Report, len(all))
	for _, n := range all {
		reports[n.name] = n.x.Return(now)
	}
	return reports
}

// apply takes answers in and says whether a report should be sent at once.
func (l *Limits) apply(now int64, answers map[string]quota.Answer) (report bool) {
	for _, n := range l.awake() {
		if a, ok := answers[n.name]; ok && n.x.Apply(now, a) {
			report = true
		}
	}
	return report
}

// save is what a restart without a leader may go on with.
func (l *Limits) save() map[string]quota.Saved {
	saved := make(map[string]quota.Saved)
	for _, n := range l.awake() {
		if s := n.x.Save(); s != (quota.Saved{}) {
			saved[n.name] = s
		}
	}
	return saved
}
