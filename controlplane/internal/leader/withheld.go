package leader

import (
	"maps"
	"math"
	"slices"
	"time"

	"apiproxy.internal/controlplane/internal/membership"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/wire"
)

// A limit can refuse requests although it is not used up. The status and refusals should name the cause.

// withheld lists the shares that silent nodes keep from the others, by node and limit.
func (l *Leader) withheld(now time.Time) (all []status.Withheld) {
	nodes := l.members.List()
	nodes = slices.DeleteFunc(nodes, func(m membership.Node) bool {
		return m.Dead() || m.State == status.Live || m.State == status.Draining
	})
	if len(nodes) == 0 || l.doc == nil {
		return nil
	}
	limits := limitsOf(l.doc)
	names := slices.Sorted(maps.Keys(limits))
	for _, m := range nodes {
		for _, name := range names {
			h, until := l.limits[name].Withheld(m.ID)
			if h.Rate == 0 {
				continue
			}
			left := time.Duration(max(until-l.clock(now), 0))
			if lostIn, ok := l.members.LostIn(m.ID, l.clock(now)); ok {
				left = min(left, lostIn)
			}
			all = append(all, status.Withheld{
				Node: m.ID, Limit: name,
				Rate:          float64(h.Rate) / quota.PerSecond,
				Ratio:         float64(h.Rate) / float64(max(limits[name].Rate(), h.Rate)),
				EndsInSeconds: math.Ceil(left.Seconds()),
			})
		}
	}
	return all
}

// withheldOfPeriods lists the nodes whose shares of a period only an operator can free, each with one such period.
func (l *Leader) withheldOfPeriods(now time.Time) (all []status.Withheld) {
	listed := map[string]bool{}
	for _, name := range l.periods.book.Names() {
		b := l.periods.book.Ledger(name)
		units := b.Releasable()
		for _, id := range slices.Sorted(maps.Keys(units)) {
			if listed[id] {
				continue
			}
			listed[id] = true
			s := b.Status(l.wall(now))
			all = append(all, status.Withheld{
				Node: id, Limit: name,
				Units:         float64(units[id]) / float64(config.Unit),
				Ratio:         float64(units[id]) / float64(max(s.Limit, units[id])),
				EndsInSeconds: math.Ceil(s.End.Sub(l.wall(now)).Seconds()),
			})
		}
	}
	return all
}

// reviewWithheld prepares the responses' notices of withheld shares.
func (l *Leader) reviewWithheld(now time.Time) {
	if l.window != 0 {
		l.withheldNotices = l.withheldForUnlisted(now)
		return
	}
	var all []wire.Withheld
	for _, w := range l.withheld(now) {
		i := slices.IndexFunc(all, func(x wire.Withheld) bool { return x.Name == w.Limit })
		if i < 0 {
			i = len(all)
			all = append(all, wire.Withheld{Name: w.Limit, LeftMS: math.MaxInt64})
		}
		all[i].Percent = min(all[i].Percent+int(math.Ceil(100*w.Ratio)), 100)
		all[i].LeftMS = min(all[i].LeftMS, 1000*int64(max(w.EndsInSeconds, 1)))
	}
	for _, name := range l.periods.active {
		b := l.periods.book.Ledger(name)
		if s := b.Status(l.wall(now)); s.Withheld+s.Assumed > 0 {
			left := s.End.Sub(l.wall(now))
			if b.ReleasesLost() {
				left = min(left, l.untilNextLoss(now))
			}
			all = append(all, wire.Withheld{Name: name, Units: s.Withheld + s.Assumed, LeftMS: max(left.Milliseconds(), 1000)})
		}
	}
	l.withheldNotices = all
}

// refillingLimits lists the buckets that are low because of a restart. The list is cached for only one
// tick, because it changes quickly.
func (l *Leader) refillingLimits(now time.Time) []string {
	if now.Sub(l.refillingAt) < time.Duration(quota.Tick) {
		return l.refilling
	}
	l.refilling, l.refillingAt = nil, now
	for name, b := range l.limits {
		if !config.IsBudget(name) && b.IsRefilling(l.clock(now)) {
			l.refilling = append(l.refilling, name)
		}
	}
	slices.Sort(l.refilling)
	return l.refilling
}

// withheldForUnlisted returns the notices of a leader whose store may have lost some nodes. Those may hold any
// share, so the leader grants nothing new until they have had time to report.
func (l *Leader) withheldForUnlisted(now time.Time) (all []wire.Withheld) {
	left := max(time.Duration(l.window-l.clock(now)).Milliseconds(), 1000)
	for _, name := range slices.Sorted(maps.Keys(l.limits)) {
		s := l.limits[name].Status(l.clock(now))
		if s.Unknown.Rate > 0 && !config.IsBudget(name) {
			percent := math.Ceil(100 * float64(s.Unknown.Rate) / float64(s.Unknown.Rate+s.Held.Rate))
			all = append(all, wire.Withheld{Name: name, Percent: int(percent), LeftMS: left})
		}
	}
	for _, name := range l.periods.active {
		all = append(all, wire.Withheld{Name: name, Percent: 100, LeftMS: left})
	}
	return all
}

// untilNextLoss is the time until a silent node is given up as lost; very long if none will be.
func (l *Leader) untilNextLoss(now time.Time) time.Duration {
	next := time.Duration(math.MaxInt64)
	for _, m := range l.members.List() {
		lostIn, ok := l.members.LostIn(m.ID, l.clock(now))
		if ok && !m.Dead() && (m.State == status.Suspect || m.State == status.Gone) {
			next = min(next, lostIn)
		}
	}
	return next
}
