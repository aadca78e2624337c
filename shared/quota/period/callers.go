package period

import (
	"slices"
	"time"

	"apiproxy.internal/shared/quota"
)

// This file sums the callers' counts that nodes report for a short period. priority.go decides by them. A new
// leader gets the counts of this period and the last from the nodes, and those of stopped nodes from the record
// (storedcallers.go).

// rememberCallers is how long after its last request a caller still counts as a competitor.
const rememberCallers = time.Hour

// competitor is a caller's use of the window at all nodes.
type competitor struct {
	// rank is that of its newest request.
	rank int
	// now and last are the sums of parts.
	now, last quota.Tally
	// served is the cost of its waiting requests that have got their units, and are not yet in now.Used.
	served int64
	// askedEarlier is what it asked for in the period before the last.
	askedEarlier int64
	// persisted is the number of periods in a row that were used up, and at whose end it still asked.
	persisted int

	name string
	// askedAt is when it last sent a request or waited.
	askedAt time.Time
	parts   map[reporter]quota.CallerUse
}

// got is the units that the caller has got in this period.
func (c *competitor) got() int64 { return c.now.Used + c.served }

// wasRefused reports whether the caller got less than it asked for in the last period.
func (c *competitor) wasRefused() bool { return c.last.Asked > c.last.Used }

// reporter is the source of a part of a caller's counts: one process of a node, which counts each rank apart.
type reporter struct {
	node        string
	incarnation uint64
	rank        int
}

// competition is the state of all callers.
type competition struct {
	// all and byName have the same competitors. The slice is much faster to visit, and its order is free.
	all    []*competitor
	byName map[string]*competitor
	// at is the time of the newest report, and served the sum of competitor.served.
	at     time.Time
	served int64
	// previous is the number of the last period, and wasUsedUp says whether that had next to nothing left.
	previous  int64
	wasUsedUp bool
	// wasUnderused says that it left more than estimates and the nodes' stock can explain.
	wasUnderused bool
	// largest is the highest cost of a request that has waited in this period. Params.Usual knows no estimates.
	largest int64
	// claims caches claimsBefore. Each change of a competitor clears it.
	claims map[standing]claims
	// isStored says that a closed ledger has begun to write the counts.
	isStored bool
}

// report applies a node's counts. number is that of the current period.
func (s *competition) report(now time.Time, a *account, number int64, r quota.PeriodReport) {
	s.at = now
	if len(r.Callers) > 0 {
		a.callers = r.Callers
	}
	for _, use := range r.Callers {
		c := s.competitor(use.Caller)
		if c == nil {
			continue
		}
		if use.Asks && c.rank != use.Rank {
			c.rank = use.Rank
			clear(s.claims)
		}
		if use.Asks {
			c.askedAt = now
		}
		switch from := (reporter{a.node, a.incarnation, use.Rank}); r.Number {
		case number:
			s.set(c, from, use.Now.Sane(), use.Last.Sane())
		case s.previous: // The node has not heard of the reset yet.
			s.set(c, from, quota.Tally{}, use.Now.Sane())
		}
	}
}

// competitor finds or adds a caller. It returns nil if there are too many, and that caller is not held back.
func (s *competition) competitor(caller quota.Caller) *competitor {
	c := s.byName[caller.Name]
	if c != nil || len(s.all) >= quota.MaxFlows {
		return c
	}
	if s.byName == nil {
		s.byName, s.claims = map[string]*competitor{}, map[standing]claims{}
	}
	c = &competitor{name: caller.Name, rank: caller.Rank, askedAt: s.at, parts: map[reporter]quota.CallerUse{}}
	s.all, s.byName[c.name] = append(s.all, c), c
	clear(s.claims)
	return c
}

func (s *competition) set(c *competitor, from reporter, now, last quota.Tally) {
	was := c.parts[from]
	if was.Now == now && was.Last == last {
		return
	}
	c.now, c.last = c.now.Replace(was.Now, now), c.last.Replace(was.Last, last)
	c.parts[from] = quota.CallerUse{Now: now, Last: last}
	clear(s.claims)
}

// recount finds the waiting requests that have got their units.
func (s *competition) recount(waiting []*request) {
	if s.served > 0 {
		s.served = 0
		for _, c := range s.all {
			c.served = 0
		}
		clear(s.claims)
	}
	for _, r := range waiting {
		s.largest = max(s.largest, r.cost)
		if r.served {
			s.serve(r)
		}
	}
}

// serve counts a waiting request that has got its units.
func (s *competition) serve(r *request) {
	s.served += r.cost
	if r.caller != nil {
		r.caller.served += r.cost
		clear(s.claims)
	}
}

// endPeriodOfCallers makes the counts those of the last period, and forgets the callers that have long been idle. next
// is the number of the period that begins.
func (l *Ledger) endPeriodOfCallers(next int64) {
	s := &l.callers
	skipsPeriods := !l.period.End.IsZero() && next > l.period.End.Unix()
	s.previous, s.wasUsedUp = l.period.Number, l.unclaimed() <= max(l.usual(), l.params.Limit/100)
	s.wasUnderused = l.unclaimed() > max(2*l.usual(), s.largest, l.params.Limit/20)
	s.largest = 0
	s.recount(nil) // A waiting request loses its units with the period.
	s.all = slices.DeleteFunc(s.all, func(c *competitor) bool {
		isIdle := s.at.Sub(c.askedAt) > rememberCallers
		if isIdle {
			delete(s.byName, c.name)
		}
		return isIdle
	})
	for _, c := range s.all {
		if s.wasUsedUp && l.period.End.Sub(c.askedAt) < l.usualLength/6 {
			c.persisted++
		} else {
			c.persisted = 0
		}
		c.askedEarlier = c.last.Asked
		for from, use := range c.parts {
			if skipsPeriods { // Nothing ran in the last period, so nobody asked in it.
				use.Now = quota.Tally{}
			}
			s.set(c, from, quota.Tally{}, use.Now)
			if use.Now == (quota.Tally{}) {
				delete(c.parts, from)
			}
		}
	}
	clear(s.claims)
}
