package leader

import (
	"slices"
	"time"

	"apiproxy.internal/shared/wire"
)

// SetUsed takes an operator's word for how much is used of a window, in thousandths of a
// unit. It reports false if there is no such window. Correction says when that is done.
func (l *Leader) SetUsed(now time.Time, window string, used int64, author, reason string) bool {
	b := l.periods.book.Ledger(window)
	if b == nil {
		return false
	}
	l.markAbsent(now, b)
	b.SetUsed(l.wall(now), used)
	l.noteChange(now, window)
	c := correction{}
	if _, closed := l.Closed(now)[window]; closed {
		c.opened = l.Open(now, window, author, reason)
	}
	l.periods.corrections[window] = c
	l.provideFor(now, window)
	return true
}

// correction is what SetUsed has changed beside the sum.
type correction struct {
	opened wire.Generation // the decision that has opened the window; zero = it was open
}

// Correction reports whether the store has what SetUsed was told, and which live nodes do
// not know it yet.
func (l *Leader) Correction(window string) (stored bool, pending []string) {
	b, c := l.periods.book.Ledger(window), l.periods.corrections[window]
	if b == nil {
		return true, nil
	}
	pending = l.ClosuresPending(c.opened)
	for _, id := range l.live() {
		if !b.Informed(id) && !slices.Contains(pending, id) {
			pending = append(pending, id)
		}
	}
	return b.Saved() && l.AreClosuresStored(c.opened), pending
}

// corrected lets those look who wait for a correction.
func (l *Leader) corrected(window string) {
	if _, awaited := l.periods.corrections[window]; !awaited {
		return
	}
	l.progress++
	if stored, pending := l.Correction(window); stored && pending == nil {
		delete(l.periods.corrections, window)
	}
}
