package period

import (
	"slices"
	"time"

	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/period/internal/reservation"
	"apiproxy.internal/shared/quota/period/internal/standby"
)

// noteEvery is the least time between two writes that reserve nothing.
const noteEvery = time.Second

// Write is the next record to store, in place of the one at a sequence, 0 if there is
// none; false if there is nothing to write. It has to be on the disk before Stored says
// so. There is one write at a time.
func (l *Ledger) Write(now time.Time) (r quota.PeriodRecord, seq uint64, ok bool) {
	l.advance(now)
	if !l.mayWrite() {
		return r, 0, false
	}
	if l.sinceLastWrite(now) > 2*time.Duration(quota.Tick) {
		l.burst = 0
	}
	need := l.wanted()
	surplus := l.surplus(now, need)
	l.units.Release(surplus)

	// These are the reasons to write even if nothing is reserved.
	due := surplus > 0 || l.unitsDue() || l.ownerDue() || l.correctionDue(now) || l.balancesDue(now) || l.callersDue()

	claim, reserve := l.sources(need)
	if !due && claim+reserve+l.overdrawn == 0 && l.units.TryingSince().IsZero() && !l.standby.NeedsPlan(now) {
		return r, 0, false // Most calls end here, without the cost of a plan.
	}
	plan := l.planPromises(now, reserve)
	change := l.change(need, claim, plan.Amount)
	if !due && !plan.Due && change.Reserve+change.Increment == 0 {
		l.units.StopTrying()
		return r, 0, false
	}
	r, seq = l.beginWrite(now, change, plan)
	return r, seq, true
}

func (l *Ledger) mayWrite() bool {
	if l.units.IsWriting() {
		return false
	}
	return l.closed || l.open && !l.awaitsPredecessors()
}

func (l *Ledger) sinceLastWrite(now time.Time) time.Duration { return now.Sub(l.stored.triedAt).Abs() }

// unitsDue reports whether the store has another total or other spare units than the ledger.
func (l *Ledger) unitsDue() bool {
	return l.units.TotalIsUnstored() || l.units.SpareIsUnstored() && !l.closed
}

// ownerDue reports whether the store has another owner or other portions than the ledger.
func (l *Ledger) ownerDue() bool { return l.period.Ownership != l.stored.ownership && !l.isBlank() }

// correctionDue reports whether it is time to store what the provider or an operator has corrected.
func (l *Ledger) correctionDue(now time.Time) bool {
	newForeign := !l.correctionsAreStored() && !l.retired
	newEnd := !l.period.Told.IsZero() && !l.period.End.Equal(l.stored.end)
	if !newForeign && !newEnd && l.guessed() == l.stored.guessed {
		return false
	}
	return l.sinceLastWrite(now) >= noteEvery || l.closed || l.dormant()
}

// sources divides a need into spare units to claim and new units to reserve, before any promise is
// considered that can be recalled.
func (l *Ledger) sources(need int64) (claim, reserve int64) {
	if need > 0 { // What exceeds the limit has to be free, and stay so: see spendable.
		claim = min(l.units.Spare(), need+l.excess()) - l.incrementsInExcess()
	}
	return claim, max(min(need-claim, l.reachable()), 0)
}

// change is what the next write does to the reserved units, if the promises leave room for reserve.
func (l *Ledger) change(need, claim, reserve int64) reservation.Change {
	if reserve > 0 { // Smaller promises have ended any excess.
		claim = l.units.Spare()
		reserve = max(min(reserve, need-claim), 0)
	}
	// Debts are reserved even beyond the limit. While the part within the limit waits for a recall, each
	// write would only reserve the part beyond it again.
	if awaitsRecall := l.standby.IsRecalling() && reserve == 0 && l.reachable() > 0; !awaitsRecall {
		reserve += min(l.overdrawn, max(quota.MaxTotal-l.Reserved(), 0))
	}
	if l.standby.IsRecalling() && reserve == 0 && claim < unit { // These thousandths can wait for the recalled units.
		claim = 0
	}
	return l.withIncrement(reservation.Change{Reserve: reserve, Claim: claim, Drawn: l.standby.Uncounted()})
}

// beginWrite lets each part add its fields to the record, and note that they are being written.
func (l *Ledger) beginWrite(now time.Time, change reservation.Change, plan standby.Plan) (r quota.PeriodRecord, seq uint64) {
	if l.sinceStep.corrected { // Otherwise the next process would take the correction for traffic.
		l.updatePressure(now)
	}
	r = l.period.record()
	seq = l.units.BeginWrite(now, change, &r)
	r.Promises = l.standby.BeginWrite(plan)
	r.Balances = l.beginBalancesWrite(now, change.Reserve+change.Claim)
	r.Unsettled = l.recovery.Unsettled()
	r.Orphaned = l.recovery.Orphaned()
	r.Held = l.heldForRecord()
	r.Callers, l.callers.isStored = l.callersForRecord(), l.closed
	r.KnownPrices = !l.params.Estimated
	l.stored.triedAt, l.stored.triedOwnership = now, r.Ownership
	return r, seq
}

// dormant reports whether a budget is idle, or no request waits under a former name. Its free units
// are then stored as spare, or each crash would lose a reserve that nobody needs.
func (l *Ledger) dormant() bool {
	return l.IsIdle() || l.retired && !slices.ContainsFunc(l.waiting, func(r *request) bool { return !r.served })
}

// surplus is how many free units to store as spare. Refunded estimates can be far more than a
// crash may lose; they stay for a moment, to save a write if requests follow.
func (l *Ledger) surplus(now time.Time, need int64) int64 {
	if l.closed || l.dormant() {
		return l.units.Free()
	}
	target := l.reserve() + l.allStocks()
	surplus := l.spendable() - max(target-l.held, 0)
	if !l.params.Estimated && surplus <= min(target, l.params.Limit/ahead-target) {
		return 0 // The reserve follows demand, and not each small change is worth a write.
	}
	if need > 0 || surplus < unit || l.sinceLastWrite(now) < noteEvery || l.awaitsNextBurst(now) {
		return 0
	}
	return surplus
}

// awaitsNextBurst reports whether the reserve of a burst is kept for the next one. Otherwise a client
// that polls in bursts would cause several writes for each. Standby shares may need the units instead.
func (l *Ledger) awaitsNextBurst(now time.Time) bool {
	if l.params.Estimated || l.params.Standby > 0 {
		return false
	}
	lostInCrash := l.units.Free() + l.held
	return lostInCrash <= l.params.Limit/ahead && l.sinceLastWrite(now) < reservedSeconds*time.Second
}

// wanted is how much the next write should add to what is free.
func (l *Ledger) wanted() int64 {
	amount := l.serve()
	if l.closed {
		return 0
	}
	if l.dormant() {
		return 0
	}
	if unspent := l.units.Free() + l.held - l.allStocks(); !l.retired && (amount > 0 || unspent < l.reserve()/2) {
		amount = max(amount, l.reserve()-unspent)
	}
	return amount
}
