package node

import (
	"time"

	"apiproxy.internal/dataplane/internal/admission"
	"apiproxy.internal/dataplane/internal/datadir"
	"apiproxy.internal/dataplane/internal/proxy"
	"apiproxy.internal/shared/config"
)

// logDiskProblem logs a problem of the data directory, but not each repetition.
func (n *Node) logDiskProblem(p datadir.Problem) {
	skipped, due := n.failures.count("disk: "+p.File+p.Consequence, n.clock())
	if !due {
		return
	}
	log := n.log.With("file", p.File, "cause", p.Cause.String(), "consequence", p.Consequence, "error", p.Err.Error(), "similar_before", skipped)
	if p.Cause == datadir.Damaged {
		log.Error("a file of the data directory is damaged")
		return
	}
	log.Error("cannot write a file of the data directory; check --data-dir")
}

const totalUnknown = "this node does not know the period's usage, because its periods.json was damaged; " +
	"it refuses requests until the period ends; " + datadir.PeriodsRemedy

// diskRefusal finds out whether a disk is why a period has refused a request. The result is zero
// if it is not.
func (n *Node) diskRefusal(by *admission.Refusal) proxy.OtherCause {
	if by.Window == nil || by.Window.Kind != config.Period || (by.Cause != admission.Exhausted && by.Cause != admission.NoLease) {
		return proxy.OtherCause{}
	}
	part := by.Window.Part.Status(n.clock())
	if n.totals != nil && n.totals.IsUnknown(part.Number) {
		return proxy.OtherCause{Disk: true, Detail: totalUnknown, RetryAfter: time.Duration(part.Left)}
	}
	part = by.Window.Part.Status(n.clock()) // The loss may have been accepted meanwhile.
	if by.Cause == admission.Exhausted && part.Rest+part.Level < int64(by.Cost) {
		return proxy.OtherCause{} // the period is used up
	}
	return proxy.OtherCause{Disk: true, Detail: n.whyUnitsAreNotRecorded(by), RetryAfter: time.Second}
}

// whyUnitsAreNotRecorded is empty if no disk keeps units that are left from being spent.
func (n *Node) whyUnitsAreNotRecorded(by *admission.Refusal) string {
	const rule = "; the quota is not used up, but units are recorded before they are spent"
	if n.cluster != nil {
		if n.cluster.leaderDiskFailed.Load() {
			return "the controller cannot write because its disk is full or read-only" + rule
		}
		if failure := n.dir.StandbyFailure(); failure != "" && !n.cluster.member.Led(n.clock()) {
			return "the controller is unavailable, and " + failure + rule
		}
		if by.Window.Part.IsWriting() {
			return "this node's disk is too slow to write standby.json in time" + rule
		}
		return ""
	}
	if failure := n.dir.PeriodsFailure(); failure != "" {
		return failure + rule
	}
	if by.Cause == admission.NoLease {
		return "this node's disk is too slow to write periods.json in time" + rule
	}
	if n.clock() < n.lossGrace.Load() {
		return "the period's usage was unknown until a moment ago; send the request again"
	}
	return ""
}

// unknownTotals are the names of the periods in force that refuse requests because their totals were lost.
func (n *Node) unknownTotals() (names []string) {
	if n.totals == nil || !n.totals.HasLoss() {
		return nil
	}
	all := n.totals.Status()
	for _, w := range n.inForce().Document.Windows() {
		if status, ok := all[w.Name]; ok && n.totals.IsUnknown(status.Number) {
			names = append(names, w.Name)
		}
	}
	return names
}

// reviewLostTotals notices that an operator has accepted the loss.
func (n *Node) reviewLostTotals() {
	if n.totals == nil || !n.totals.HasLoss() || !n.dir.PeriodsLostAt().IsZero() {
		return
	}
	n.lossGrace.Store(n.clock() + int64(10*time.Second))
	n.totals.SetLostAt(time.Time{})
	n.log.Warn("periods.json.damaged was deleted, so the periods whose totals were lost count from 0")
}

// warnUnknownTotals is for each start, since the damage itself is logged only once.
func (n *Node) warnUnknownTotals() {
	if names := n.unknownTotals(); len(names) > 0 {
		n.log.Error("periods.json was damaged, so these periods refuse requests until they end", "windows", names, "remedy", datadir.PeriodsRemedy)
	}
}
