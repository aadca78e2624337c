package reservation

import (
	"time"

	"apiproxy.internal/shared/quota"
)

// A write can fail, arrive late or lose to another leader's, so only the record that the store returns
// shows its outcome. Call BeginWrite, always EndWrite, and then exactly one of Confirm, Yield, Merge and
// ForgetRecord. Free units are this ledger's to hand out; spare ones are reserved but ownerless.

// Change is the effect of one write on the reserved units.
type Change struct {
	// Reserve is added to the total, and becomes free.
	Reserve int64
	// Claim is taken from the spare units, and becomes free.
	Claim int64
	// Drawn is added to the total, because nodes have taken it from their standby shares.
	Drawn int64
	// Increment is added to the total and stays spare. The higher total reveals an older, restored
	// record.
	Increment int64
}

func (c Change) added() int64 { return c.Reserve + c.Drawn + c.Increment }

// Outcome says whose record the store has after a write was tried.
type Outcome int

const (
	// Succeeded means that the store has the write that was in progress.
	Succeeded Outcome = iota
	// Overtaken means that another process has written, or that the record is gone.
	Overtaken
	// Superseded means that the store has an earlier write of this ledger, which arrived late or was restored.
	Superseded
	// Unchanged means that the store still has the record that the ledger knew.
	Unchanged
)

// BeginWrite fills in the reserved units and the writer of the next record. It returns the sequence
// of the record that is to be replaced.
func (u *Units) BeginWrite(now time.Time, c Change, r *quota.PeriodRecord) (seq uint64) {
	u.writes++
	u.writing, u.change = true, c
	u.unwritten = 0
	if u.tryingSince.IsZero() {
		u.tryingSince = now
	}
	r.Writer, r.Write = u.writer, u.writes
	r.Reserved = u.Total() + c.added()
	r.Spare = u.spare - c.Claim + c.Increment
	return u.seq
}

// EndWrite ends the write in progress, if there is one, with the record that the store has now.
func (u *Units) EndWrite(found quota.PeriodRecord, seq uint64) Outcome {
	outcome := u.outcome(found, seq)
	u.writing, u.seq = false, seq
	switch outcome {
	case Succeeded:
		u.StopTrying()
	case Overtaken:
		u.released = 0
		u.StopTrying()
	}
	return outcome
}

func (u *Units) outcome(found quota.PeriodRecord, seq uint64) Outcome {
	switch {
	case u.writing && found.Writer == u.writer && found.Write == u.writes:
		return Succeeded
	case seq == u.seq:
		return Unchanged
	case found.Writer == u.writer:
		return Superseded
	}
	return Overtaken
}

// Confirm applies the record of the write that has succeeded.
func (u *Units) Confirm(found quota.PeriodRecord) {
	claim := min(u.change.Claim, u.spare) // Repair may have removed the spare units during the write.
	u.mine += u.change.added()
	u.free += u.change.Reserve + claim
	u.claimed += max(u.spare-u.released, 0)
	u.released = u.spare - claim + u.change.Increment
	u.merge(found, found.Spare+u.unwritten)
}

// Yield applies another writer's record, and gives up the free units.
func (u *Units) Yield(found quota.PeriodRecord) {
	u.merge(found, found.Spare)
	u.free = 0
	u.otherTotal = found.Reserved
}

// Merge applies a record that is Superseded or Unchanged.
func (u *Units) Merge(found quota.PeriodRecord, outcome Outcome) {
	if outcome == Unchanged {
		u.merge(found, u.spare) // The next write stores the units released since.
	} else {
		u.merge(found, found.Spare)
	}
}

func (u *Units) merge(found quota.PeriodRecord, spare int64) {
	u.spare = spare
	if found.Reserved < u.Total() { // The record is outdated, so its spare units may have been claimed.
		u.spare = 0
	}
	u.others = max(u.others, found.Reserved-u.mine)
	u.storedTotal, u.storedSpare = found.Reserved, found.Spare
}

// ForgetRecord says that the store has no record of the current period.
func (u *Units) ForgetRecord() { u.storedTotal, u.storedSpare = 0, 0 }

// IsRolledBack reports whether a record is older than the one that the store returned before it.
// number is the current period.
func (u *Units) IsRolledBack(found quota.PeriodRecord, number int64) bool {
	return u.storedTotal > 0 && (found.Number < number || (found.Number == number && found.Reserved < u.storedTotal))
}

// IsWriting reports whether a write is in progress.
func (u *Units) IsWriting() bool { return u.writing }

// HasBegunWriting reports whether this ledger has ever begun a write.
func (u *Units) HasBegunWriting() bool { return u.writes > 0 }

// TotalIsUnstored reports whether the store has a lower total than the ledger.
func (u *Units) TotalIsUnstored() bool { return u.Total() > u.storedTotal }

// SpareIsUnstored reports whether the store has other spare units than the ledger.
func (u *Units) SpareIsUnstored() bool { return u.spare != u.storedSpare }

// TryingSince is when the first write began that has not succeeded. It is zero if there is none.
func (u *Units) TryingSince() time.Time { return u.tryingSince }

// StopTrying says that nothing is left to write.
func (u *Units) StopTrying() { u.tryingSince = time.Time{} }
