package disk

import (
	"time"

	"apiproxy.internal/dataplane/internal/admission"
	"apiproxy.internal/dataplane/internal/datadir"
	"apiproxy.internal/dataplane/internal/proxy"
	"apiproxy.internal/shared/config"
)

// TotalUnknown is the message for a period whose total was lost.
const TotalUnknown = "this node does not know the period's usage, because its periods.json was damaged; " +
	"it refuses requests until the period ends; " + datadir.PeriodsRemedy

// Refusal finds out whether a disk is why a period has refused a request. The result is zero
// if it is not.
func (u *Usage) Refusal(by *admission.Refusal) proxy.OtherCause {
	if by.Window == nil || by.Window.Kind != config.Period || (by.Cause != admission.Exhausted && by.Cause != admission.NoLease) {
		return proxy.OtherCause{}
	}
	part := by.Window.Part.Status(u.Clock())
	if u.totals != nil && u.totals.IsUnknown(part.Number) {
		return proxy.OtherCause{Disk: true, Detail: TotalUnknown, RetryAfter: time.Duration(part.Left)}
	}
	part = by.Window.Part.Status(u.Clock()) // The loss may have been accepted meanwhile.
	if by.Cause == admission.Exhausted && part.Rest+part.Level < int64(by.Cost) {
		return proxy.OtherCause{} // the period is used up
	}
	return proxy.OtherCause{Disk: true, Detail: u.whyUnitsAreNotRecorded(by), RetryAfter: time.Second}
}

// whyUnitsAreNotRecorded is empty if no disk keeps units that are left from being spent.
func (u *Usage) whyUnitsAreNotRecorded(by *admission.Refusal) string {
	const rule = "; the quota is not used up, but units are recorded before they are spent"
	if u.leader != nil {
		if u.leader.LeaderDiskFails() {
			return "the controller cannot write because its disk is full or read-only" + rule
		}
		if failure := u.Dir.StandbyFailure(); failure != "" && !u.leader.IsLed() {
			return "the controller is unavailable, and " + failure + rule
		}
		if by.Window.Part.IsWriting() {
			return "this node's disk is too slow to write standby.json in time" + rule
		}
		return ""
	}
	if failure := u.Dir.PeriodsFailure(); failure != "" {
		return failure + rule
	}
	if by.Cause == admission.NoLease {
		return "this node's disk is too slow to write periods.json in time" + rule
	}
	if u.Clock() < u.lossGrace.Load() {
		return "the period's usage was unknown until a moment ago; send the request again"
	}
	return ""
}

// UnknownTotals are the names of the periods in force that refuse requests because their totals were lost.
func (u *Usage) UnknownTotals(doc *config.Document) (names []string) {
	if u.totals == nil || !u.totals.HasLoss() {
		return nil
	}
	all := u.totals.Status()
	for _, w := range doc.Windows() {
		if status, ok := all[w.Name]; ok && u.totals.IsUnknown(status.Number) {
			names = append(names, w.Name)
		}
	}
	return names
}

// ReviewLostTotals notices that an operator has accepted the loss.
func (u *Usage) ReviewLostTotals() {
	if u.totals == nil || !u.totals.HasLoss() || !u.Dir.PeriodsLostAt().IsZero() {
		return
	}
	u.lossGrace.Store(u.Clock() + int64(10*time.Second))
	u.totals.SetLostAt(time.Time{})
	u.Log.Warn("periods.json.damaged was deleted, so the periods whose totals were lost count from 0")
}

// WarnUnknownTotals is for each start, since the damage itself is logged only once.
func (u *Usage) WarnUnknownTotals(doc *config.Document) {
	if names := u.UnknownTotals(doc); len(names) > 0 {
		u.Log.Error("periods.json was damaged, so these periods refuse requests until they end", "windows", names, "remedy", datadir.PeriodsRemedy)
	}
}
