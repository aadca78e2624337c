// Package period keeps the total of a window that begins anew at each boundary, such as
// the units of a month. A Ledger hands the total out to nodes. The leader of a cluster has
// one for each window, and so has a node that is on its own. Pure: times, messages and
// what the store says are arguments.
//
// Why never more than the limit is spent in a period: whoever hands something out has
// reserved it before, by a compare-and-set on the record in the store that has succeeded
// and is on the disk. Each unit is thus reserved once, by one process, and it is handed to
// one node. No clock, epoch or lease is needed for that. What a node has when it dies
// is unaccounted: see stock.go for how much that can be. What nodes may draw
// without a leader is withheld in the same record.
//
// Three internal packages own a part of the state each, and state its invariant. Ledger.Write and
// Ledger.Stored show how they work together.
//
//   - reservation has the reserved, free and spare units, and the write in progress.
//   - standby has what nodes may spend without a leader.
//   - recovery has what earlier leaders and crashed nodes have left.
//
// # Corrections
//
// A period's total is the reserved units that are spent, plus foreign use. The reserved sum never
// falls, because nodes recognize an outdated record by it. So a correction is one of two things:
//
//   - Use that no ledger has reserved is added or taken back by a method of foreignUse, in foreign.go.
//     A provider's count takes back only what counts have added, and never an operator's figure.
//   - Reserved units that turn out to be unspent go back to package reservation, as free or spare
//     units. No process may be able to spend them any more, and they go back once: the same step
//     takes them out of package recovery, or out of the node's account.
//
// The evidence decides the file: told.go for foreign use that a provider counts, guesses.go for
// crashes and failed attempts that it does not, correction.go for an operator's figure, repair.go
// for what nodes know of a lost store, restore.go for the time since a backup, and carry.go for a rename.
package period

import (
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota"
)

// Params are the parameters of a window. They may change at any time; that refills
// nothing.
type Params struct {
	Limit int64 // thousandths of a unit, 0..quota.MaxTotal
	// Capped is by how much Limit is below the configured one, to which counters refer.
	Capped int64
	Usual  int64 // what most requests cost; 0 = a unit
	Rule   Rule
	// Standby is the most that all nodes together are promised, each for Hold nanoseconds.
	Standby, Hold int64
	// StandbyBound is the most that the standby shares of live and absent nodes withhold together; 0 = no bound.
	StandbyBound int64
	// Sparse says that nodes leave the window out of their reports while it is idle.
	Sparse bool
	// LostAfter says that cluster.lost_after is set. Promises then outlast Hold. See also Ledger.ReleasesLost.
	LostAfter bool
	// Estimated says that requests reserve estimates. See balances.go.
	Estimated bool
	// Paced says that nodes serve older data to make the window last. See pressure.go.
	Paced bool
}

// Of are the parameters of a window of an account.
func Of(w config.Window) Params {
	return Params{Limit: int64(w.Limit), Capped: int64(w.Capped), Usual: int64(w.Usual), Standby: int64(w.Standby), StandbyBound: standbyBound(w), Hold: int64(w.Hold), Sparse: w.Caller != "", Estimated: w.Estimated, Paced: w.Paced, Rule: func(now time.Time) (int64, time.Time) {
		p := w.Calendar.Period(now)
		return p.Number, p.End
	}}
}

// Rule is a calendar: the number of the period in which a moment is, and its end. The
// number of a period is the time of its beginning, in seconds since 1970.
type Rule func(now time.Time) (number int64, end time.Time)

// unit is one unit in thousandths.
const unit = 1000

// ahead is the part of a limit that may be reserved and unspent, at all nodes and at the
// leader together: 0.2 %. The stocks of a small window and the costs of waiting requests may exceed it.
const ahead = 500

// lookEvery is how often the calendar is asked although the period goes on: the rule may
// have changed, or the time of day was corrected.
const lookEvery = time.Second

// advance goes on to the period in which now is.
//
// The time of day may differ between leaders, and go back. A period whose beginning is
// still to come, by now, has begun by the clock of an earlier leader, and lasts until the
// end after that. If the clock is back in the period before, that goes on: see rewind.go.
func (l *Ledger) advance(now time.Time) {
	defer l.reviewTrial(now)
	defer l.carry(now)
	known := !l.period.End.IsZero() // else there is none, or it is one of which a node knows the number
	ended := known && !now.Before(l.period.End)
	if !ended && !now.Before(l.looked) && now.Sub(l.looked) < lookEvery {
		return
	}
	lookedAt := l.looked
	l.looked = now
	number, end := l.params.Rule(now)
	l.usualLength = end.Sub(time.Unix(number, 0))
	if ended && l.wasSetBack(now) && number == l.period.Number {
		ended = false
	}
	if !ended {
		l.rewind(now)
	}
	before := l.period
	var previous *quota.PreviousPeriod
	if ended {
		previous = l.ending(now, lookedAt)
	}
	if ended && !before.Told.IsZero() { // by its beginning, so that nodes on standby can know the number
		length := l.length(now)
		number, _ = l.params.Rule(before.End.Add(now.Sub(before.End) / length * length))
	}
	if ended || !known && number > l.period.Number {
		l.begin(max(number, l.period.Number+1))
	}
	if ended {
		l.period.Begun = now.UTC()
		l.period.Previous = previous
		l.follow(now, before)
		if p := before.Previous; p != nil && now.Sub(before.End) < l.length(now) {
			l.addUsedBeforeRewind(now, p.UsedAhead)
		}
		if l.isBackFromTwoPastDates(before, number, previous.Jumped) {
			l.addUsedBeforeRewind(now, before.Previous.Used+previous.Used)
		}
	}
	if l.period.Told.IsZero() {
		if end.Unix() == l.period.Number && !l.isRewound() {
			_, end = l.params.Rule(end)
		}
		l.period.End = end.UTC()
	}
	boundary := l.period.End.Add(-l.usualLength)
	if ended && lookedAt.IsZero() && boundary.Before(now) { // The period began before this ledger did.
		l.period.Begun = boundary
	}
	l.carry(now)
	l.sample(now)
}

// sample notes what is used now. Of a period that earlier processes have begun only the
// sum is known.
func (l *Ledger) sample(now time.Time) {
	if begun := time.Unix(l.period.Number, 0); len(l.pace.points) == 0 && l.used() > 0 && begun.Before(now) && !l.params.Paced {
		l.pace.points = []point{{begun, 0}}
	}
	l.pace.note(now, l.used()-l.outstanding()-l.unsettled(), counts(l.length(now)))
	l.updatePressure(now)
}
