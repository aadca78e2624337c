package period

import (
	"reflect"
	"slices"
	"time"

	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/period/internal/standby"
)

// Renaming an account must not reset its quota, but each ledger and its record belong to one name. So an
// account's total is the sum over all names that it had in the period. Nothing is ever moved between
// records, so a crash during a rename can neither lose nor double any usage.

// carried sums an account's figures under its other names in the current period. Ledger.carry recomputes
// it.
type carried struct {
	// held is the unspent units at nodes that still run an earlier configuration.
	held int64
	// estimates is the units that requests in flight may give back.
	estimates int64
	// unsettled is the units that crashed or silent nodes may have spent.
	unsettled int64
	// foreign is those ledgers' use by other programs, without the usage that they have carried over themselves.
	foreign int64
	// counted is the foreign use that the provider's counters have added.
	counted int64
	// standby sums the nodes' standby shares.
	standby standby.Totals
	// uncounted is the units reserved from standby shares that no record includes yet.
	uncounted int64
	// shortfall is the units that waiting requests need.
	shortfall int64
}

// ownUsage is the current account's usage under this name. It leaves out the usage carried over from other names,
// and the portions without a Source, which earlier accounts used under this name; see handOver.
func (l *Ledger) ownUsage() int64 {
	used := l.used() - l.period.Carried
	for _, p := range l.period.Ownership.Portions {
		if p.Source == "" {
			used -= p.Used
		}
	}
	return used
}

// carry recomputes the account's total over its ledgers (l.related), and books the difference as
// carried use.
func (l *Ledger) carry(now time.Time) {
	if l.related == nil {
		return
	}
	window, total := l.period.Ownership.Owner.Window, l.ownUsage()
	l.carried = carried{}
	for _, other := range l.related {
		p := &other.period
		over := other != l && (!now.Before(p.End) || (!l.period.Begun.IsZero() && p.Number < l.period.Number))
		if other != l && p.Ownership.Owner.Window == window {
			promised := other.standby.Totals()
			if over { // Standby shares outlast their period; usage does not.
				promised = promised.InLaterPeriod()
			}
			l.carried.standby = l.carried.standby.Plus(promised)
		}
		if over {
			continue
		}
		if other != l && p.Ownership.Owner.Window == window {
			total += other.ownUsage() + other.held
			l.carried.held += other.held
			l.carried.estimates += other.outstanding()
			l.carried.unsettled += other.recovery.Unsettled()
			l.carried.uncounted += other.standby.Uncounted()
			l.carried.shortfall += other.shortfall
			l.carried.foreign += p.Foreign - p.Carried
			l.carried.counted += p.Counted
			if !l.retired {
				l.period.noteCorrection(p.Corrected)
			}
		}
		for _, part := range p.Ownership.Portions {
			if part.Owner.Window == window {
				total += part.Used
			}
		}
	}
	more := total - l.used()
	// Older releases stored the usage under other names as foreign use. known is that part, which must not count
	// twice.
	known := min(max(more, 0), l.unattributed)
	l.unattributed = 0
	l.period.carryOver(more, known)
	l.correctPace(more - known)
}

// awaitsPredecessors reports whether the record of a former name does not yet say that it belongs
// to this window. That has to be stored first: once this window has a record of its own, it no
// longer looks new, and a later leader would not recognize it as the successor.
func (l *Ledger) awaitsPredecessors() bool {
	return !l.retired && slices.ContainsFunc(l.related, func(other *Ledger) bool {
		return other.retired && other.params.Rule != nil && other.period.Ownership != other.stored.ownership
	})
}

// assign sets the ledger's owner and portions (fixed amounts of usage), and merges portions of the same
// source and owner. It keeps the old pointer if nothing has changed, because Write compares pointers.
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

// handOver gives the ledger's name to another account. The usage so far stays with the previous account,
// as a portion.
func (l *Ledger) handOver(to quota.Owner) {
	from := l.period.Ownership
	l.period.keepCounted()
	l.confirmGuesses(0)
	l.guesses = guesses{}
	l.recovery.Disinherit() // The previous account is charged for the inherited units, so the next must not get them.
	l.assign(to, append(slices.Clone(from.Portions),
		quota.Portion{Owner: from.Owner, Used: l.ownUsage()},
		quota.Portion{Owner: from.Owner, Used: l.held + l.standby.Totals().Silent, Source: "held"}, // Nodes may spend these units with either account's key.
	))
}
