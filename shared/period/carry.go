package period

import (
	"reflect"
	"slices"
	"time"

	"apiproxy.internal/shared/quota"
)

// A ledger counts under one name, as nodes and the store know it. An account's total is the
// sum over all names that it had in the period. The sum is derived, and nothing is ever moved
// between records, so a crash in the middle of a rename can neither lose nor double it.

// carried is what an account has under the other names.
type carried struct {
	held      int64 // by nodes that still run the earlier configuration
	estimates int64 // see Ledger
	foreign   int64
	counted   int64 // see quota.PeriodRecord
	standby   promised
}

// own is what the present owner has used under this name.
func (l *Ledger) own() int64 {
	used := l.used() - l.period.Carried
	for _, p := range l.period.Ownership.Portions {
		if p.Source == "" {
			used -= p.Used
		}
	}
	return used
}

// carry brings the account's usage under its other names up to date.
func (l *Ledger) carry(now time.Time) {
	if l.related == nil {
		return
	}
	window, total := l.period.Ownership.Owner.Window, l.own()
	l.carried = carried{}
	for _, other := range l.related {
		p := &other.period
		over := other != l && (!now.Before(p.End) || !l.period.Begun.IsZero() && p.Number < l.period.Number)
		if other != l && p.Ownership.Owner.Window == window {
			l.carried.standby.add(other.standby.promised, over)
		}
		if over {
			continue
		}
		if other != l && p.Ownership.Owner.Window == window {
			total += other.own() + other.held
			l.carried.held += other.held
			l.carried.estimates += other.estimates
			l.carried.foreign += p.Foreign - p.Carried
			l.carried.counted += p.Counted
		}
		for _, part := range p.Ownership.Portions {
			if part.Owner.Window == window {
				total += part.Used
			}
		}
	}
	more := total - l.used()
	known := min(max(more, 0), l.unattributed) // after a rollback
	l.unattributed = 0
	l.period.Counted -= known
	l.period.Foreign += more - known
	l.period.Carried += more
	l.pace.correct(more - known)
}

// awaitsPredecessors reports whether a former name is not yet stored as this window's. That
// comes first: afterwards this window does not look new, and would not be found as successor.
func (l *Ledger) awaitsPredecessors() bool {
	return !l.retired && slices.ContainsFunc(l.related, func(other *Ledger) bool {
		return other.retired && other.params.Rule != nil && other.period.Ownership != other.writing.ownership
	})
}

// assign replaces the ownership, if it differs.
func (l *Ledger) assign(owner quota.Owner, parts []quota.Portion) {
	next := &quota.Ownership{Owner: owner}
	for _, p := range parts {
		i := slices.IndexFunc(next.Portions, func(q quota.Portion) bool { return q.Source == p.Source && reflect.DeepEqual(q.Owner, p.Owner) })
		if i >= 0 {
			next.Portions[i].Used += p.Used
		} else if p.Used != 0 {
			next.Portions = append(next.Portions, p)
		}
	}
	if !reflect.DeepEqual(next, l.period.Ownership) {
		l.period.Ownership = next
	}
}

// handOver gives the ledger's name to another account.
func (l *Ledger) handOver(to quota.Owner) {
	from := l.period.Ownership
	l.period.Counted = 0
	l.assign(to, append(slices.Clone(from.Portions),
		quota.Portion{Owner: from.Owner, Used: l.own()},
		quota.Portion{Owner: from.Owner, Used: l.held + l.standby.silent, Source: "held"}, // nodes may spend it on either key
	))
}
