package period

import (
	"time"

	"apiproxy.internal/shared/quota"
)

// foreignUse is the part of a period's total that was not reserved in this record, such as other programs' use of
// the account. See quota.PeriodRecord for the fields. Each method below changes them for one reason. A "count" is
// the usage that a provider states in a response.
//
// Carried is the part of Foreign that was used under the window's other names. Counted is the part that counts have
// added and that a later count may take back. The rest, such as an operator's figure, is safe from counts.
// Assumed is the part that stands for the time since a restored backup (restore.go).
type foreignUse struct {
	Foreign, Carried, Counted, Assumed, Corrected int64
}

func foreignUseOf(r quota.PeriodRecord) foreignUse {
	return foreignUse{Foreign: r.Foreign, Carried: r.Carried, Counted: r.Counted, Assumed: min(max(r.Assumed, 0), quota.MaxTotal), Corrected: r.Corrected}
}

// applyOperatorFigure adds the difference between an operator's figure and the total. No later count may take back
// use from before that figure. So Counted now cancels countedElsewhere, which is Counted under the window's other
// names.
func (f *foreignUse) applyOperatorFigure(now time.Time, difference, countedElsewhere int64) {
	f.Foreign += difference
	f.Counted, f.Assumed = -countedElsewhere, 0
	f.Corrected = max(f.Corrected+1, now.UnixMilli())
}

// noteCorrection applies the time of an operator's figure under a former name of the window. Nodes
// keep it, so a later leader can tell whether their totals are older than that figure.
func (f *foreignUse) noteCorrection(at int64) { f.Corrected = max(f.Corrected, at) }

// addFinal adds use that no provider's count can take back.
func (f *foreignUse) addFinal(used int64) { f.Foreign += used }

// assume changes the assumed use.
func (f *foreignUse) assume(used int64) {
	f.Foreign += used
	f.Assumed += used
}

// raiseToCount raises Foreign to least, the foreign use that a provider's count proves.
func (f *foreignUse) raiseToCount(least int64) { f.addCounted(max(least-f.Foreign, 0)) }

// takeBackCounted lowers Foreign by up to amount, but only by as much as providers' counts have added, under this
// name and the window's others (countedElsewhere).
func (f *foreignUse) takeBackCounted(amount, countedElsewhere int64) {
	f.addCounted(-max(min(amount, f.Counted+countedElsewhere), 0))
}

func (f *foreignUse) addCounted(amount int64) {
	f.Foreign += amount
	f.Counted += amount
}

// keepCounted keeps later counts from taking back the use so far, because the name passes to another account.
func (f *foreignUse) keepCounted() { f.Counted = 0 }

// carryOver adds use under the window's other names. known is the part of it that Foreign has already, as Counted;
// that part only moves to Carried.
func (f *foreignUse) carryOver(used, known int64) {
	f.addCounted(-known)
	f.Foreign += used
	f.Carried += used
}

// repair adopts the foreign use that a node remembers from a lost record, except for the use under the window's
// other names (Carried). It returns the change of Foreign.
func (f *foreignUse) repair(r quota.PeriodReport) (added int64) {
	added = r.Foreign - r.Carried - (f.Foreign - f.Carried)
	f.Foreign += added
	f.Assumed = 0
	f.Corrected = max(f.Corrected, r.Corrected)
	f.Counted = min(f.Counted, max(f.Foreign-f.Carried, 0))
	return added
}
