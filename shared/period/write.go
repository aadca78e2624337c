package period

import (
	"slices"
	"time"

	"apiproxy.internal/shared/quota"
)

// writing is what the ledger knows of the store.
type writing struct {
	writer    string
	seq       uint64           // of the record that is there
	count     uint64           // writes so far
	amount    int64            // that the write under way reserves
	drawn     int64            // and the draws that it counts
	since     time.Time        // when the first write began that has not succeeded; zero = none
	busy      bool             // there is one
	contested bool             // another ledger may have claimed what this one has released
	claim     int64            // the spare units that it claims
	increment int64            // the thousandth that it adds as spare, only to raise the total
	sent      *quota.Ownership // that it stores

	// What the store has of the period.
	reserved, foreign int64
	spare             int64
	end               time.Time
	ownership         *quota.Ownership
	wrote             time.Time // when the last write began
}

// noteEvery is the least time between two writes that reserve nothing.
const noteEvery = time.Second

// Write is the next record to store, in place of the one at a sequence, 0 if there is
// none; false if there is nothing to write. It has to be on the disk before Stored says
// so. There is one write at a time.
func (l *Ledger) Write(now time.Time) (r quota.PeriodRecord, seq uint64, ok bool) {
	l.advance(now)
	w := &l.writing
	if w.busy || !l.closed && (!l.open || l.awaitsPredecessors()) {
		return r, 0, false
	}
	if now.Sub(w.wrote).Abs() > 2*time.Duration(quota.Tick) {
		l.burst = 0
	}
	need, s := l.wanted(), &l.standby
	told := l.period.Foreign != w.foreign && !l.retired || !l.period.Told.IsZero() && !l.period.End.Equal(w.end)
	news := l.others+l.mine > w.reserved || l.period.Ownership != w.ownership && !l.isBlank() || told && now.Sub(w.wrote).Abs() >= noteEvery
	surplus := l.surplus(now, need)
	l.free, l.released, l.period.Spare = l.free-surplus, l.released+surplus, l.period.Spare+surplus
	news = news || surplus > 0 || told && (l.closed || l.dormant()) || l.period.Spare != w.spare && !l.closed
	news = news || l.balancesDue(now)
	if w.claim = 0; need > 0 { // what exceeds the limit has to be free, and stay so: see spendable
		w.claim = min(l.period.Spare, need+l.excess()) - l.incrementsInExcess()
	}
	amount := max(min(need-w.claim, l.reachable()), 0)
	if amount+w.claim+l.overdrawn == 0 && !news && !s.recalling && w.since.IsZero() && now.Sub(s.plannedAt).Abs() < planEvery {
		return r, 0, false
	}
	plan := l.planPromises(now, amount)
	if plan.amount > 0 { // Smaller promises have ended any excess.
		w.claim = l.period.Spare
		plan.amount = max(min(plan.amount, need-w.claim), 0)
	}
	plan.amount += min(l.overdrawn, max(quota.MaxTotal-l.Reserved(), 0))
	if s.recalling && plan.amount == 0 && w.claim < unit { // These thousandths can wait for the recalled units.
		w.claim = 0
	}
	amount = max(plan.amount, min(w.claim, 1)) // See increment.go.
	amount, w.increment = l.withIncrement(amount, plan.amount)
	if amount+w.increment == 0 && !news && !plan.due {
		w.since = time.Time{}
		return r, 0, false
	}
	if w.count++; w.since.IsZero() {
		w.since = now
	}
	w.busy, w.amount, w.drawn, w.wrote = true, amount, s.uncounted, now
	r = l.period
	r.Reserved, r.Writer, r.Write = l.others+l.mine+amount+w.drawn+w.increment, w.writer, w.count
	r.Promises = l.beginWrite(plan)
	r.KnownPrices = !l.params.Estimated
	r.Held = l.heldForRecord()
	r.Balances = l.beginBalancesWrite(now, amount+w.claim)
	r.Spare, w.sent = r.Spare-w.claim+w.increment, r.Ownership
	return r, w.seq, true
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
		return l.free
	}
	target := l.reserve() + l.allStocks()
	surplus := l.spendable() - max(target-l.held, 0)
	if !l.params.Estimated && surplus <= min(target, l.params.Limit/ahead-target) {
		return 0 // The reserve follows demand, and not each small change is worth a write.
	}
	if need > 0 || surplus < unit || now.Sub(l.writing.wrote).Abs() < noteEvery {
		return 0
	}
	return surplus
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
	if unspent := l.free + l.held - l.allStocks(); !l.retired && (amount > 0 || unspent < l.reserve()/2) {
		amount = max(amount, l.reserve()-unspent)
	}
	return amount
}

// Stored says what the store has, after a write was tried: whatever became of it.
func (l *Ledger) Stored(now time.Time, found quota.PeriodRecord, seq uint64) {
	l.advance(now)
	w := &l.writing
	ours := w.busy && found.Writer == w.writer && found.Write == w.count
	w.contested = !ours && (w.contested || l.released > 0 && found.Writer != w.writer)
	foreign := seq != w.seq && found.Writer != w.writer
	if foreign {
		l.released = 0
		l.heldAtStop = nil // The other writer may have heard those nodes.
	}
	// Without entries it may be from a release that drops them.
	outdated := !ours && (found.Promises == nil || w.reserved > 0 && (found.Number < l.period.Number || found.Number == l.period.Number && found.Reserved < w.reserved))
	unchanged := seq == w.seq && !ours
	if w.busy, w.seq = false, seq; ours || foreign {
		w.since = time.Time{}
	}
	later := found.Number > l.period.Number
	if later {
		l.begin(found.Number)
		found.Ownership = l.period.Ownership
		l.period = found
		l.period.Promises = nil
	}
	l.applyStoredPromises(found, ours, foreign, outdated)
	if found.Number == l.period.Number {
		if ours {
			claimed := min(w.claim, l.period.Spare) // Repair may have voided it
			l.mine += w.amount + w.drawn + w.increment
			l.free += w.amount + claimed
			l.claimed += max(l.period.Spare-l.released, 0)
			l.released = l.period.Spare - claimed + w.increment
			w.ownership = w.sent
			l.applyOwnBalances(found)
		}
		if found.Reserved < l.others+l.mine {
			l.period.Spare = 0
		} else if !unchanged { // else the next write has what this one has released
			l.period.Spare = found.Spare
		}
		l.others = max(l.others, found.Reserved-l.mine)
		if foreign || later {
			l.inherit(found)
			l.balances.otherTotal = found.Reserved
		}
		if l.period.Foreign == w.foreign && !ours {
			l.period.Foreign, l.period.Carried, l.period.Counted = found.Foreign, found.Carried, found.Counted
			l.period.Corrected = found.Corrected
		}
		if l.period.Told.IsZero() && !found.Told.IsZero() {
			l.period.End, l.period.Told = found.End, found.Told
		}
		w.reserved, w.foreign, w.spare, w.end = found.Reserved, found.Foreign, found.Spare, found.End
	} else { // of a period that is over, or there is none
		w.reserved, w.foreign, w.spare, w.end = 0, 0, 0, time.Time{}
	}
	l.carry(now)
	l.serve()
}

// SetUsed says how much of the period is used, by an operator's word. What that adds was
// used at any time before, and says nothing of the pace.
func (l *Ledger) SetUsed(now time.Time, used int64) {
	l.advance(now)
	unsettled := l.period.Unsettled
	if l.open {
		l.clearByOperator(now)
	}
	more := used - l.used() + l.carried.held + l.outstanding() + l.carried.estimates
	// Unsettled units that were not spent are free again. They are no negative foreign use.
	unspent := max(min(-more, unsettled-l.period.Unsettled), 0)
	l.period.Spare += unspent
	l.released += unspent
	more += unspent
	l.period.Counted = -l.carried.counted // no counter takes an operator's figure back
	l.period.Foreign += more
	l.period.Corrected = max(l.period.Corrected+1, now.UnixMilli())
	l.corrected = true
	l.pace.correct(more)
	l.writing.wrote = time.Time{} // somebody waits
	l.balances.reviewedAt = time.Time{}
}

// Saved reports whether the store has all corrections.
func (l *Ledger) Saved() bool {
	return l.period.Foreign == l.writing.foreign && l.period.Unsettled >= l.balances.stored.unsettled
}

// Informed reports whether a node has said that it knows all corrections. Then it has
// returned what there is not any more.
func (l *Ledger) Informed(node string) bool {
	a := l.accounts[node]
	return a == nil || a.asleep || a.foreign == l.period.Foreign
}
