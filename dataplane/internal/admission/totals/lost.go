package totals

import (
	"time"

	"apiproxy.internal/shared/quota"
)

// SetLostAt says when the records of earlier processes were lost. A period that had begun by then
// may be used up, so nothing of it is handed out. Nothing is booked as used either: the zero time
// lifts the restriction.
func (t *Totals) SetLostAt(at time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.withholdsUpTo = 0
	if !at.IsZero() {
		t.withholdsUpTo = at.Unix()
	}
	// The parts learn of it first, or a refusal in between would say that the period is used up.
	t.exchangeAll()
	t.lostAt.Store(t.withholdsUpTo)
}

// HasLoss reports whether the last SetLostAt had a time.
func (t *Totals) HasLoss() bool { return t.lostAt.Load() != 0 }

// IsUnknown reports whether the total of a period was lost. The number of a period is the time of
// its beginning. It does not wait for a write.
func (t *Totals) IsUnknown(number int64) bool { return number != 0 && number <= t.lostAt.Load() }

// withholdUnknown reports whether the total of a window was lost, and then lets its part refuse
// every request until the period ends.
func (t *Totals) withholdUnknown(name string, now int64) bool {
	if t.withholdsUpTo == 0 {
		return false
	}
	today := t.Time()
	status := t.book.Ledger(name).Status(today)
	if status.Number > t.withholdsUpTo {
		return false
	}
	t.parts[name].Apply(now, now, quota.PeriodAnswer{Number: status.Number, Left: int64(status.End.Sub(today))})
	return true
}
