package period

import (
	"slices"

	"apiproxy.internal/shared/quota"
)

// Credit lets a ledger that stopped without a store, as the last of three controllers does,
// return its free units later.
type Credit struct {
	Writer string `json:"writer"`
	Number int64  `json:"period"`
	// Committed is the part of the reserved sum that was spent or is held by others.
	Committed int64 `json:"committed"`
}

// Credit is that of a closed ledger; false if the store has everything, or if another ledger
// has written meanwhile and may have claimed a part.
func (l *Ledger) Credit() (Credit, bool) {
	c := Credit{l.writing.writer, l.period.Number, l.Reserved() - l.free - l.released}
	if l.writing.busy {
		c.Committed += l.writing.drawn
	}
	return c, l.closed && !l.writing.contested && (!l.Flushed() || l.writing.spare < l.released)
}

// Apply is the record to store after the newest of a history, which is oldest first. The
// writer's last record shows which of its unconfirmed writes took effect. It reports false if
// that is not in the history any more, or nothing is due.
func (c Credit) Apply(history []quota.PeriodRecord) (next quota.PeriodRecord, ok bool) {
	applied := c.Writer + "/credit"
	for _, r := range slices.Backward(history) {
		if r.Number != c.Number || r.Writer == applied {
			break
		}
		if r.Writer == c.Writer {
			due := r.Reserved - r.Spare - c.Committed
			next = history[len(history)-1]
			next.Spare, next.Writer = next.Spare+due, applied
			return next, due > 0
		}
	}
	return next, false
}

// Behind reports whether a record at that sequence is news that no write under way will bring.
func (l *Ledger) Behind(seq uint64) bool { return !l.writing.busy && seq > l.writing.seq }
