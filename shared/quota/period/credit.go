package period

import (
	"slices"

	"apiproxy.internal/shared/quota"
)

// Credit records the free units that a stopping ledger could not return because the store was
// unavailable, as happens to the last of three controllers. Controllers up to 0.5.0 kept it on their own
// disk. Its units are added to the record's Spare when the store is back.
type Credit struct {
	// Writer names the process of the ledger, as in quota.PeriodRecord.
	Writer string `json:"writer"`
	// Number is the period in which the credit is valid.
	Number int64 `json:"period"`
	// Committed is the part of the reserved sum that was spent or is held by others.
	Committed int64 `json:"committed"`
}

// Apply returns the record that follows the newest one of a history and includes the credit. The
// history is ordered oldest first. The writer's last record in it shows which of its unconfirmed
// writes took effect. Apply reports false if that record is no longer in the history, if another leader has
// inherited its balances, if the period is over, or if the credit was applied before or amounts to nothing.
func (c Credit) Apply(history []quota.PeriodRecord) (next quota.PeriodRecord, ok bool) {
	applied := c.Writer + "/credit"
	for i, r := range slices.Backward(history) {
		if r.Number != c.Number || r.Writer == applied {
			break
		}
		if r.Writer == c.Writer {
			if r.Balances != nil && i < len(history)-1 {
				break // Another leader has inherited those units.
			}
			due := r.Reserved - r.Spare - c.Committed
			next = history[len(history)-1]
			if r.Balances != nil {
				next.Balances = nil
			}
			next.Spare, next.Writer = next.Spare+due, applied
			return next, due > 0
		}
	}
	return next, false
}
