package period

import (
	"time"

	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/period/internal/reservation"
)

// stored has the ledger's fields as the store last returned them. A difference from the current values
// makes a write due.
type stored struct {
	foreign   int64
	corrected int64
	guessed   int64
	end       time.Time
	ownership *quota.Ownership
	// triedAt is when the last write began, and triedOwnership is the ownership in that write.
	triedAt        time.Time
	triedOwnership *quota.Ownership
}

// forgetPeriod says that the store has no record of the current period.
func (s *stored) forgetPeriod() { s.foreign, s.corrected, s.guessed, s.end = 0, 0, 0, time.Time{} }

// Stored ends a write, successful or not. found is the record that the store has now, at sequence seq.
func (l *Ledger) Stored(now time.Time, found quota.PeriodRecord, seq uint64) {
	l.advance(now)
	outcome := l.units.EndWrite(found, seq)
	if outcome == reservation.Overtaken {
		l.recovery.ForgetAllHeld() // The other writer may have newer reports of those nodes.
	}
	isLater := found.Number > l.period.Number
	if isLater {
		l.adoptPeriod(found)
	}
	l.standby.EndWrite(found, l.period.Number, outcome, l.units.IsRolledBack(found, l.period.Number))
	switch {
	case found.Number < l.period.Number: // Its period is over, or there is no record.
		l.units.ForgetRecord()
		l.stored.forgetPeriod()
	case outcome == reservation.Succeeded:
		l.units.Confirm(found)
		l.confirmBalances(found)
		l.stored.ownership = l.stored.triedOwnership
		l.noteStored(found)
	case outcome == reservation.Overtaken, isLater:
		l.units.Yield(found)
		l.inherit(found)
		l.adoptCorrections(found)
		l.noteStored(found)
	default:
		l.units.Merge(found, outcome)
		l.adoptCorrections(found)
		l.noteStored(found)
	}
	l.carry(now)
	l.serve()
}

// adoptPeriod moves to the later period of another writer's record. The owner stays, because this
// ledger's configuration decides it.
func (l *Ledger) adoptPeriod(found quota.PeriodRecord) {
	l.begin(found.Number)
	found.Ownership = l.period.Ownership
	l.period = currentOf(found)
}

// adoptCorrections takes over a record's foreign use, unless the ledger has its own still to store.
func (l *Ledger) adoptCorrections(found quota.PeriodRecord) {
	if l.correctionsAreStored() {
		l.period.foreignUse = foreignUseOf(found)
	}
}

// noteStored remembers a record of the current period. The ledger adopts a reset time from the provider
// if it knows none itself.
func (l *Ledger) noteStored(found quota.PeriodRecord) {
	if l.period.Told.IsZero() && !found.Told.IsZero() {
		l.period.End, l.period.Told = found.End, found.Told
	}
	l.stored.foreign, l.stored.end = found.Foreign, found.End
	l.stored.corrected = found.Corrected
	l.stored.guessed = found.Failed + found.Orphaned
}
