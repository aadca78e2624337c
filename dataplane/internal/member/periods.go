package member

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"sync"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/lease"
)

// Periods are this node's parts of the totals that begin anew at each boundary, by the
// name of their window on the wire. They outlive the configuration, as leases do. Safe for
// simultaneous use.
type Periods struct {
	lowWater chan<- struct{}
	roster   *lease.Roster

	mu     sync.Mutex
	parts  []named[*lease.Period] // by name; replaced, never changed
	active awake[*lease.Period]
	// successors has quota.PeriodReport.Successor, by former name.
	successors map[string]string
}

// Rename notes the new names that a configuration gives to windows, by former name. inForce has all
// windows of that configuration.
func (p *Periods) Rename(renamed map[string]string, inForce []config.Window) {
	p.mu.Lock()
	defer p.mu.Unlock()
	successors := maps.Clone(renamed)
	for former, name := range p.successors {
		if successors[former] == "" {
			successors[former] = cmp.Or(renamed[name], name)
		}
	}
	for _, w := range inForce { // A former name may have returned, or may belong to another account now.
		delete(successors, w.Name)
	}
	p.successors = successors
}

func (p *Periods) successor(name string) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.successors[name]
}

// Period is the part of a window, made at its first use.
func (p *Periods) Period(now int64, w config.Window) *lease.Period {
	p.mu.Lock()
	defer p.mu.Unlock()
	i, found := place(p.parts, w.Name)
	if !found {
		p.parts = add(p.parts, i, w.Name, lease.NewPeriod(now, p.lowWater, false))
		if config.IsBudget(w.Name) {
			p.parts[i].x.Sparse(p.roster)
			p.parts[i].x.AllowIdleShare(w.Name)
		}
	}
	return p.parts[i].x
}

func (p *Periods) all() []named[*lease.Period] {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.parts
}

// awake are all but those of idle budgets.
func (p *Periods) awake() []named[*lease.Period] {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.active.among(p.parts, p.roster.Changes.Load())
}

// urgentAt is when a part should be reported without a heartbeat.
func (p *Periods) urgentAt() int64 {
	at := int64(math.MaxInt64)
	for _, n := range p.awake() {
		at = min(at, n.x.UrgentAt())
	}
	return at
}

// report is what the next report says of them.
func (p *Periods) report(said func(*lease.Period) quota.PeriodReport) map[string]quota.PeriodReport {
	all := p.awake()
	if len(all) == 0 {
		return nil
	}
	reports := make(map[string]quota.PeriodReport, len(all))
	for _, n := range all {
		report := said(n.x)
		report.Successor = p.successor(n.name)
		reports[n.name] = report
	}
	return reports
}

// follow begins with the sums of another leader.
func (p *Periods) follow() {
	for _, n := range p.all() {
		n.x.Follow()
	}
}

func (p *Periods) apply(now, nonce int64, answers map[string]quota.PeriodAnswer) {
	for _, n := range p.awake() {
		if a, ok := answers[n.name]; ok {
			n.x.Apply(now, nonce, a)
		}
	}
}

// resumeReports makes the next reports include the windows that the leader wants, even under a
// former name that this process has never used.
func (p *Periods) resumeReports(now int64, names []string) {
	for _, name := range names {
		p.Period(now, config.Window{Name: name}).ResumeReports()
	}
}

func (p *Periods) keep() {
	for _, n := range p.all() {
		n.x.Keep()
	}
}

// Unspent takes out what Leave has not returned, for the next process.
func (p *Periods) Unspent(now int64) map[string]lease.Unspent {
	all := map[string]lease.Unspent{}
	for _, n := range p.all() {
		if u := n.x.Unspent(now); u.Number != 0 && u.Left > 0 {
			all[n.name] = u
		}
	}
	return all
}

// Resume takes up what was Unspent so long ago. That may be done only once.
func (p *Periods) Resume(now, ago int64, all map[string]lease.Unspent) {
	for name, u := range all {
		if u.Left -= ago; u.Left > 0 {
			p.Period(now, config.Window{Name: name}).Resume(now, u)
		}
	}
}

// knowAny reports whether the node has, or has had, a part of any period.
func (p *Periods) knowAny(now int64) bool {
	return slices.ContainsFunc(p.all(), func(n named[*lease.Period]) bool { return n.x.Status(now).Number != 0 })
}

func (p *Periods) canConfirmPromises(now int64) bool {
	return !slices.ContainsFunc(p.awake(), func(n named[*lease.Period]) bool { return !n.x.CanConfirmPromise(now) })
}
