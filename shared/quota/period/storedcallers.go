package period

import (
	"cmp"
	"math"
	"slices"

	"apiproxy.internal/shared/quota"
)

// A node's counts of its callers end with its process. If the ledger stops too, as in a standalone node or in one
// process with the controller, a job of low priority could take the whole next period. So a clean stop stores the
// counts of the nodes that have ended. Those of running nodes would count twice, because the nodes report them again.

// maxStoredCallers keeps the record within the size of a message. The highest ranks and demands come first.
const maxStoredCallers = 1000

// fromRecord is the reporter of stored counts. No process has its incarnation.
var fromRecord = reporter{incarnation: math.MaxUint64}

func (l *Ledger) callersDue() bool { return !l.callers.isStored && l.callersForRecord() != nil }

// callersForRecord is quota.PeriodRecord.Callers.
func (l *Ledger) callersForRecord() *quota.StoredCallers {
	if !l.closed || !l.isContested() {
		return nil
	}
	stored := &quota.StoredCallers{UsedUp: l.callers.wasUsedUp, Underused: l.callers.wasUnderused}
	for _, c := range l.callers.all {
		use := quota.CallerUse{Name: c.name, Rank: c.rank}
		for from, part := range c.parts {
			if a := l.accounts[from.node]; a == nil || a.left || a.incarnation != from.incarnation {
				use.Now, use.Last = use.Now.Replace(quota.Tally{}, part.Now), use.Last.Replace(quota.Tally{}, part.Last)
			}
		}
		if use.Now != (quota.Tally{}) || use.Last != (quota.Tally{}) {
			stored.All = append(stored.All, quota.StoredCaller{CallerUse: use, AskedEarlier: c.askedEarlier, Persisted: c.persisted, AskedAt: c.askedAt})
		}
	}
	if stored.All == nil {
		return nil
	}
	slices.SortFunc(stored.All, func(a, b quota.StoredCaller) int {
		return cmp.Or(cmp.Compare(b.Rank, a.Rank), cmp.Compare(b.Now.Asked+b.Last.Asked, a.Now.Asked+a.Last.Asked), cmp.Compare(a.Name, b.Name))
	})
	stored.All = stored.All[:min(len(stored.All), maxStoredCallers)]
	return stored
}

// load continues with the counts of a record, which may be nil.
func (s *competition) load(stored *quota.StoredCallers) {
	if stored == nil {
		return
	}
	s.wasUsedUp, s.wasUnderused = stored.UsedUp, stored.Underused
	for _, one := range stored.All {
		if c := s.competitor(one.Caller); c != nil {
			c.askedEarlier, c.persisted, c.askedAt = min(max(one.AskedEarlier, 0), quota.MaxTotal), one.Persisted, one.AskedAt
			s.set(c, fromRecord, one.Now.Sane(), one.Last.Sane())
		}
	}
}
