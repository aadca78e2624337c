package period

import (
	"cmp"
	"slices"
	"time"

	"apiproxy.internal/shared/quota"
)

// The units of a short period that a job has taken do not come back. So a caller has to leave what the callers before
// it are expected to need. The ledger serves no request beyond that, and tells each node the ceilings up to which its
// callers may use its stock. This only refuses more, so the limit's bound does not depend on it.

// standing decides who is before a caller: those with a higher rank, and those with the same rank that have got no
// more than it has now, in this period and in the last.
type standing struct {
	rank int
	got  int64
}

func (c *competitor) isBefore(s standing) bool {
	return c.rank > s.rank || (c.rank == s.rank && max(c.got(), c.last.Used) <= s.got)
}

// claims sums up the callers that are before a standing.
type claims struct {
	// units is what they are still expected to need in this period.
	units int64
	// callers is their number, and refused the number of those that got less than they asked for in the last period.
	callers, refused int
}

func (l *Ledger) claimsBefore(at standing) claims {
	s := &l.callers
	sum, isCached := s.claims[at]
	if isCached {
		return sum
	}
	for _, c := range s.all {
		if !c.isBefore(at) {
			continue
		}
		expected := c.last.Asked
		if c.rank == at.rank {
			expected = min(s.expectedOfEqual(c), at.got)
		}
		if s.wasUnderused { // Its refusals had another cause, and retries would keep them going.
			expected = min(expected, c.last.Used)
		}
		// A caller that wanted everything must not shut out the others if it stays away.
		expected = min(expected, l.params.Limit-l.params.Limit/10)
		sum.units = min(sum.units+max(expected-c.got(), 0), l.params.Limit)
		sum.callers++
		if c.wasRefused() {
			sum.refused++
		}
	}
	s.claims[at] = sum
	return sum
}

// expectedOfEqual is what callers of its own rank expect c to ask for. Scheduled jobs may take turns, so that one
// which ran in the last period does not run in this one. So while the load fits, the period before has to confirm
// the demand, unless the caller is new and already asks again.
func (s *competition) expectedOfEqual(c *competitor) int64 {
	if s.wasUsedUp || (c.askedEarlier == 0 && c.now.Asked > 0) {
		return c.last.Asked
	}
	return min(c.last.Asked, 2*c.askedEarlier)
}

// kept is what c has to leave free.
func (l *Ledger) kept(c *competitor) quota.Kept {
	at := standing{c.rank, c.got()}
	before := l.claimsBefore(at)
	if c.isBefore(at) { // The sum includes c itself, with 0 units.
		before.callers--
		if c.wasRefused() {
			before.refused--
		}
	}
	k := quota.Kept{Expected: before.units}
	// A caller that keeps asking loses nothing if it gets half of its units later, and the others can then grow. One
	// overload that has cost them nothing does not show that it will keep asking.
	keepsAsking := c.persisted > 1 || (c.persisted == 1 && before.refused > 0)
	if before.callers > 0 && keepsAsking && c.wasRefused() {
		k.Spread = l.forRestOfPeriod(at.got)
	}
	return k
}

// forRestOfPeriod multiplies units by the fraction of the period that remains.
func (l *Ledger) forRestOfPeriod(units int64) int64 {
	left := min(max(l.period.End.Sub(l.callers.at), 0), l.usualLength)
	return int64(float64(units) * float64(left) / float64(l.usualLength))
}

// unclaimed is what is left of the period in the whole cluster, without the units of requests that are being served.
func (l *Ledger) unclaimed() int64 {
	return l.reachable() + l.units.Free() + l.units.Spare() + l.carried.held + l.held - l.owed - l.callers.served
}

func (l *Ledger) remainder() quota.Remainder {
	return quota.Remainder{Free: max(l.unclaimed(), 0), Even: l.forRestOfPeriod(l.params.Limit)}
}

// isContested reports whether callers compete. A reload can make the period too long for that.
func (l *Ledger) isContested() bool { return len(l.callers.all) > 1 && l.usualLength <= time.Minute }

// hasRoom reports whether c may take the units now, as far as other callers are concerned. c may be nil.
func (l *Ledger) hasRoom(c *competitor, units int64) bool {
	if c == nil || !l.isContested() {
		return true
	}
	r := l.remainder()
	return r.Free-units >= r.Even || r.Delay(l.kept(c), units, l.usual()) == 0
}

// hasRoomBesideStock reports whether c may take the units even if it has spent all nodes' stock since their reports.
func (l *Ledger) hasRoomBesideStock(c *competitor, units int64) bool {
	return l.hasRoom(c, units+max(l.held-l.callers.served, 0))
}

// mayStock reports whether each of a node's recent callers has room for that much more stock.
func (l *Ledger) mayStock(a *account, units int64) bool {
	for _, use := range a.callers {
		if !l.hasRoomBesideStock(l.callers.byName[use.Name], units) {
			return false
		}
	}
	return true
}

// competition is quota.PeriodAnswer.Competition. A caller needs no ceiling if it has room for the node's stock,
// its own waiting requests and one more.
func (l *Ledger) competition(a *account) *quota.Competition {
	if !l.isContested() {
		return nil
	}
	stock, waits := max(a.has, 0), map[*competitor]quota.Tally{}
	for _, r := range a.waits {
		w := waits[r.caller]
		w.Asked += r.cost
		if r.served {
			w.Used += r.cost
			stock -= r.cost
		}
		waits[r.caller] = w
	}
	x := &quota.Competition{Remainder: l.remainder(), Greedy: l.greedy(a)}
	for _, use := range a.callers {
		c := l.callers.byName[use.Name]
		w := waits[c]
		if l.hasRoom(c, stock+w.Asked-w.Used+l.usual()) {
			continue
		}
		used := c.parts[reporter{a.node, a.incarnation, use.Rank}].Now.Used
		x.Ceilings = append(x.Ceilings, quota.CallerCeiling{Caller: use.Caller, Granted: used + w.Used, Kept: l.kept(c)})
	}
	return x
}

// greedy is quota.Competition.Greedy. It divides the limit by what the callers have asked for in this period: by
// rank, and within a rank max-min.
func (l *Ledger) greedy(a *account) (all []quota.Caller) {
	if l.period.End.Sub(l.callers.at) > time.Second {
		return nil
	}
	sorted, equals := l.callers.all, map[int]int64{}
	slices.SortFunc(sorted, byRankAndDemand)
	for _, c := range sorted {
		equals[c.rank]++
	}
	left := l.params.Limit
	for len(sorted) > 0 && sorted[0].now.Asked <= left/equals[sorted[0].rank] {
		left -= sorted[0].now.Asked
		equals[sorted[0].rank]--
		sorted = sorted[1:]
	}
	for _, c := range sorted {
		if _, isAtNode := c.parts[reporter{a.node, a.incarnation, c.rank}]; isAtNode {
			all = append(all, quota.Caller{Name: c.name, Rank: c.rank})
		}
	}
	return all
}

func byRankAndDemand(a, b *competitor) int {
	return cmp.Or(cmp.Compare(b.rank, a.rank), cmp.Compare(a.now.Asked, b.now.Asked))
}
