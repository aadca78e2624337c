package totals

import (
	"time"

	"apiproxy.internal/shared/quota"
)

// Identify follows Configure, once the node has read its keys. See period.Book.Identify.
func (t *Totals) Identify(owners []quota.Owner) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.book.Identify(t.Time(), owners) {
		t.exchangeAll()
	}
}

// AssumeUseSince charges each period an estimate for the time since the saved records, which are from a backup. It
// comes after the first configuration and before Run.
func (t *Totals) AssumeUseSince(backup time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for name, found := range t.Saved {
		if l := t.book.Ledger(name); l != nil {
			l.AssumeUseSince(t.Time(), backup, found)
		}
	}
	t.exchangeAll()
}

// SetUsed applies an operator's total of a period that is in force, and reports whether it is on the disk.
func (t *Totals) SetUsed(window string, used int64) bool {
	t.mu.Lock()
	t.exchangeAll()
	t.book.Ledger(window).SetUsed(t.Time(), used)
	t.mu.Unlock()
	return t.provide()
}
