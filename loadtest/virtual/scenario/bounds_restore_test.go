package scenario

import (
	"slices"
	"time"

	"apiproxy.internal/shared/quota"
)

// Each term in this file is a statement of "After a restore" in docs/internals/limit-model.md.

const (
	// reconnectTime is how long a node may need to reach the controller after an outage.
	reconnectTime = 2 * time.Second
	// takeoverTime is how long a controller needs after a clean restart until it leads the nodes.
	takeoverTime = 300 * ms
)

// standbyCountedAtLosses is what a lost store or a restored backup counts as used because nodes
// were using their standby shares just before.
func (r *run) standbyCountedAtLosses(w window) (sum float64) {
	for _, loss := range r.faults {
		if slices.Contains(storeLosses, loss.kind) && !r.lostAt(loss).Before(r.countsSince(w)) {
			sum += r.returnedUnheard(w, loss) + r.drawnTwice(w, loss)
		}
	}
	return sum
}

// returnedUnheard is what the requests of the controller's last second had taken from a standby
// share. The leader pays for such a request too, and no node may hear that the units came back.
func (r *run) returnedUnheard(w window, loss fault) float64 {
	at := r.lostAt(loss)
	return r.sum(w, func(x *exchange) bool {
		return x.overlaps(at.Add(-time.Second-r.reportTime()), at) && r.usedStandby(x, x.sent, at)
	})
}

// drawnTwice is what nodes had reserved from their standby shares and may not know to be recorded.
// Another node's total can include these units already.
func (r *run) drawnTwice(w window, loss fault) float64 {
	at := r.lostAt(loss)
	drawn := r.sum(w, func(x *exchange) bool { return x.overlaps(r.countsSince(w), at) && r.usedStandby(x, at, at) })
	if r.nodes < 2 || drawn == 0 {
		return 0
	}
	return drawn + float64(w.limit)/500 // Nodes reserve in steps.
}

// usedStandby reports whether a request may have used its node's standby share, in a time without a
// leader that reaches into the span from since to until.
func (r *run) usedStandby(x *exchange, since, until time.Time) bool {
	return slices.ContainsFunc(r.faults, func(f fault) bool {
		cutOff := slices.Contains(controllerOutages, f.kind) || (f.node == x.node && (f.kind == stallLink || f.kind == partition))
		from := r.started.Add(f.at + time.Duration(quota.StandbyAfter-quota.RenewStandby) - r.reportTime())
		to := r.started.Add(r.firstContact(x.node, f.end()+takeoverTime))
		return cutOff && from.Before(until) && to.After(since) && x.overlaps(from, to)
	})
}

// lostAt is when the store was lost. A restore first waits for the controller, which can still
// record reports while it stops.
func (r *run) lostAt(loss fault) time.Time {
	if loss.kind == restoreBackup {
		return r.restored
	}
	return r.started.Add(loss.at)
}

// guessedFromBackup is what a restored backup lists as unspent, if a node has ended since then. The
// leader takes that for a crash at the time of the backup, and keeps the guess when it learns more.
func (r *run) guessedFromBackup(w window) (sum float64) {
	for _, restore := range r.faults {
		if restore.kind != restoreBackup || r.backup.since.Before(r.countsSince(w)) {
			continue
		}
		backup := r.faults[slices.IndexFunc(r.faults, func(f fault) bool { return f.kind == backUp })]
		nodeEnded := slices.ContainsFunc(r.faults, func(f fault) bool {
			ends := f.kind == restartNode || slices.Contains(nodeCrashes, f.kind)
			return ends && f.end() > backup.at && f.at < r.firstContact(f.node, restore.end()+reconnectTime)
		})
		if nodeEnded {
			since := r.started.Add(backup.at - time.Second - r.reportTime())
			sum += r.reserve(w) + r.sum(w, func(x *exchange) bool { return x.overlaps(since, r.backup.since) })
		}
	}
	return sum
}

// sharesUnderTwoNames is the second standby share of a node that loses its disk just after a restore
// has undone a rename. The backup has one share, the node has reported the other, and the leader
// recalls neither while it waits for unknown nodes.
func (r *run) sharesUnderTwoNames(w window) (sum float64) {
	for _, restore := range r.faults {
		if restore.kind != restoreBackup || !r.undoesRename(restore, w) {
			continue
		}
		for _, f := range r.faults {
			if f.kind == replaceNode && f.at > restore.end() && f.at < restore.end()+unknownNodesWait+reconnectTime {
				sum += r.standbyShares(w)
			}
		}
	}
	return sum
}

// undoesRename reports whether a window had another name before a restore than in the backup.
func (r *run) undoesRename(restore fault, w window) bool {
	return slices.ContainsFunc(r.faults, func(f fault) bool {
		renamed := f.kind == renameProvider || f.kind == renameWindows || (f.kind == renameAccount && !w.budget)
		return renamed && f.at < restore.at && r.started.Add(f.at).After(r.backup.since)
	})
}

// mayBeLost reports whether a revision may have been only in the store when that was lost: each node
// has either not received it, or lost its disk before the next controller could ask.
func (r *run) mayBeLost(rev revision, loss fault) bool {
	published := rev.since.Sub(r.started)
	if published > loss.at {
		return false
	}
	for node := range r.nodes {
		from := published
		for _, f := range r.faults {
			if f.kind == replaceNode && f.node == node && f.at < r.firstContact(node, loss.end()+reconnectTime) {
				from = max(from, f.at)
			}
		}
		if r.firstContact(node, from) < loss.at {
			return false
		}
	}
	return true
}

// firstContact is when a node has certainly heard a controller that runs from the given time on.
func (r *run) firstContact(node int, from time.Duration) time.Duration {
	for _, f := range r.faults {
		hinders := f.node == node && (f.silencesNode() || f.kind == delayLink)
		if hinders && f.at < from+r.reportTime() && from < f.end()+reconnectTime {
			return r.firstContact(node, f.end()+reconnectTime)
		}
	}
	return from + r.reportTime()
}
