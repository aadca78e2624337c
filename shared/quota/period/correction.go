package period

import "time"

// SetUsed applies an operator's correction of the period's total. The difference was used at an unknown
// time, so it does not affect the measured pace.
func (l *Ledger) SetUsed(now time.Time, used int64) {
	l.advance(now)
	unsettled := l.recovery.Unsettled()
	if l.open {
		l.clearByOperator(now)
	}
	// l.used includes units that are still unspent or may come back; the operator's figure does not.
	more := used - l.used() + l.carried.held + l.outstanding() + l.carried.estimates
	// If the figure lowers the total, the unsettled units that were just cleared were not spent. They become spare,
	// instead of negative foreign use.
	unspent := max(min(-more, unsettled-l.recovery.Unsettled()), 0)
	l.units.AddSpare(unspent)
	more += unspent
	l.period.applyOperatorFigure(now, more, l.carried.counted)
	l.corrected = true
	l.correctPace(more)
	l.stored.triedAt = time.Time{} // The operator is waiting, so write at once.
	l.review.at = time.Time{}
}

// Saved reports whether the store has all corrections.
func (l *Ledger) Saved() bool {
	return l.correctionsAreStored() && l.recovery.Unsettled() >= l.review.stored.unsettled
}

// correctionsAreStored reports whether the store has the foreign use, and the time of an operator's last figure.
// The time matters if that figure only confirmed the total.
func (l *Ledger) correctionsAreStored() bool {
	return l.period.Foreign == l.stored.foreign && l.period.Corrected <= l.stored.corrected
}

// Informed reports whether a node has confirmed all corrections, or does not use the window. It has then returned
// any units beyond the corrected remainder.
func (l *Ledger) Informed(node string) bool {
	a := l.accounts[node]
	return a == nil || a.activity == omitted || a.foreign == l.period.Foreign
}
