package period

import "time"

// History is what a window keeps through renames.
type History struct {
	// Lineage is that of the window's owner. It is empty while there is none.
	Lineage string
	// Corrected is when an operator last corrected the total, in Unix milliseconds; 0 = never.
	Corrected int64
}

// History includes the window's former names in the period that runs at now.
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
