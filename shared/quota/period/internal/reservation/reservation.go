// Package reservation ensures that no two leaders hand out the same units of a period. Each leader's
// ledger first reserves them by a compare-and-set on the period's stored record. The package knows
// nothing of nodes, requests or limits. Amounts are in thousandths of a unit.
//
// Invariant: the ledger's part of the total grows only in Confirm, which is after the store has
// accepted its compare-and-set. The total never falls within a period, even if the store does. A
// ledger that finds another writer's record gives up its free units: that writer has inherited them.
package reservation

import (
	"time"

	"apiproxy.internal/shared/quota"
)

// Units are the reserved units of one window, as one ledger knows them.
type Units struct {
	// mine is this ledger's reservations in the period, and others is those of all other ledgers.
	mine, others int64
	// free is the units that this ledger may hand out.
	free int64
	// spare is the reserved, unspent units without an owner. Any ledger may claim them by a write.
	spare int64
	// released is the part of spare that this ledger has added, or that its last successful write has stored.
	released int64
	// claimed sums the spare units that other ledgers had left, and that this ledger's writes have taken over.
	claimed int64
	// otherTotal is the total of the last record that another writer stored while this ledger ran.
	otherTotal int64

	// seq is the sequence of the record that the store last returned. storedTotal and storedSpare
	// are that record's figures, or 0 if it is of an earlier period.
	seq                      uint64
	storedTotal, storedSpare int64

	// writer names this process in its records, and writes numbers them.
	writer string
	writes uint64
	// writing is true from BeginWrite to EndWrite. change belongs to the newest write.
	writing bool
	change  Change
	// unwritten is the part of spare that was added since the newest write began.
	unwritten int64
	// tryingSince is when the first write began that has not succeeded. It is zero if there is none.
	tryingSince time.Time
}

// New begins with the record that the store has at a sequence.
func New(writer string, found quota.PeriodRecord, seq uint64) Units {
	return Units{writer: writer, seq: seq, others: found.Reserved, spare: found.Spare, storedTotal: found.Reserved, storedSpare: found.Spare}
}

// Total is the known reservations of all ledgers in the period.
func (u *Units) Total() int64 { return u.others + u.mine }

// Others is the part of Total that other ledgers have reserved.
func (u *Units) Others() int64 { return u.others }

// Free is the part of Total that this ledger may hand out.
func (u *Units) Free() int64 { return u.free }

// Spare is the part of Total that any ledger may claim by a write.
func (u *Units) Spare() int64 { return u.spare }

// Take hands out free units.
func (u *Units) Take(amount int64) { u.free -= amount }

// Return frees units that were handed out and not spent.
func (u *Units) Return(amount int64) { u.free += amount }

// Release makes free units spare, so that they outlast this process once that is stored.
func (u *Units) Release(amount int64) {
	u.free -= amount
	u.AddSpare(amount)
}

// AddSpare is like Return, but the units become spare.
func (u *Units) AddSpare(amount int64) {
	u.spare += amount
	u.released += amount
	u.unwritten += amount
}

// BeginPeriod moves to a later period, in which nothing is reserved yet.
func (u *Units) BeginPeriod() {
	u.mine, u.others, u.otherTotal = 0, 0, 0
	u.free, u.spare, u.released, u.claimed = 0, 0, 0, 0
	u.unwritten = 0
	u.ForgetRecord()
}

// Repair applies the total and spare units that a node has seen in a record which the store has
// lost. total has to exceed Others.
func (u *Units) Repair(total, spare int64) {
	// The lost record's writer may have claimed the same spare units as this ledger. So those count as reserved
	// once more, except as far as they are still spare here.
	u.others = total + max(u.claimed-min(u.released, u.spare), 0)
	u.spare, u.claimed, u.released = 0, 0, 0
	// Once this ledger has begun a write, it may have claimed the spare units that the node saw.
	if !u.HasBegunWriting() {
		u.spare = min(spare, total)
	}
}

// PredatesOtherWriter reports whether a total is older than the last record of another writer.
func (u *Units) PredatesOtherWriter(total int64) bool { return total < u.otherTotal }
