package period

import "time"

// History identifies a window and its last correction across renames.
type History struct {
	// Lineage is the permanent id of the window's owner, or empty without an owner.
	Lineage string
	// Corrected is when an operator last corrected the total, in Unix milliseconds; 0 = never.
	Corrected int64
}

// History covers all names that the window has had in the current period.
func (l *Ledger) History(now time.Time) History {
	h := History{Corrected: l.period.Corrected}
	if l.period.Ownership == nil {
		return h
	}
	h.Lineage = l.period.Ownership.Owner.Lineage
	for _, other := range l.related {
		if p := &other.period; p.Ownership.Owner.Lineage == h.Lineage && now.Before(p.End) {
			h.Corrected = max(h.Corrected, p.Corrected)
		}
	}
	return h
}
