// Package standby is the leader's side of standby shares. A standby share is a part of a period that
// a node may spend while it has no leader. The leader grants it as a promise (quota.Promise), and
// the stored record withholds that amount from all other nodes. To use the promise, the node
// reserves units from it in a file on its own disk, and reports the sum when a leader is back.
//
// Invariant: a node holds no larger promise than the record withholds. The exceptions are a record that has lost
// the entry (Share.unrecorded), and a vanished node that is given up as lost, or whose spending an operator or the
// provider has stated as part of the period's usage (absent.go). Two rules keep the invariant, even while two
// leaders are running:
//
//   - A ledger promises no more than the record withholds. It promises nothing until it has
//     completed a write that began when the node was already following it. That write fences out
//     earlier leaders: their compare-and-set fails, so they cannot lower the node's entry.
//   - A ledger withholds less only when the node has confirmed a response that was sent after the
//     ledger last saw a record of another writer, or when the promise has expired.
//
// A stamp is a number that grows with each response. A node confirms (acknowledges) a response by
// repeating its stamp in a report.
//
// This package does not change the ledger (period.Ledger). It reads a Window and each node's Process, and
// returns the amounts for the ledger to apply. Amounts are in thousandths of a unit.
package standby

import (
	"time"

	"apiproxy.internal/shared/quota"
)

const (
	// Lead is how long a deposed leader may still lead, and make promises, after a takeover.
	Lead = 15 * time.Second
	// Silence is how long a node may confirm nothing before its promise counts as impossible to recall.
	Silence = 2 * time.Second
)

// Window is a snapshot of the ledger.
type Window struct {
	// Limit is the total of each period, and Usual the cost of a typical request.
	Limit, Usual int64
	// Most bounds the targets of all live nodes together. Bound, unless it is 0, includes the shares of silent
	// nodes too; see bound.go.
	Most, Bound int64
	// Nodes is the size of the cluster if the window is a budget, and otherwise 0.
	Nodes int
	// Hold is the length of outage that promises should cover, and Valid the lifetime of each promise.
	Hold, Valid time.Duration
	// Number and End describe the current period. Length is that of a period by the calendar.
	Number int64
	End    time.Time
	Length time.Duration

	// Rest is the limit less foreign use and all reservations of leaders and nodes. It can be below 0, as after the
	// limit was lowered.
	Rest int64
	// KeptBack is the part of Rest that requests will need soon, and that is not to be promised.
	KeptBack int64
	// OtherNames sums the promises under a renamed window's other names. OtherNamesWait is true if
	// requests under those names wait for units.
	OtherNames     Totals
	OtherNamesWait bool

	// Retired is true if the window's name is a former one, and Closed if the ledger is stopping.
	Retired, Closed bool
	// Writing is true while the ledger writes the record to the store. TryingSince is when the first
	// write began that has not succeeded, or zero.
	Writing     bool
	TryingSince time.Time
}

// Process is one run of a node, from its start to its end.
type Process interface {
	// IsHeard reports whether its reports arrive.
	IsHeard() bool
	// Spent is its spending in the period, out of this ledger's grants.
	Spent() int64
}

// Totals are sums over the standby shares of a window.
type Totals struct {
	// Withheld is the units that nodes may still reserve in the current period, and WithheldNext in each
	// later period.
	Withheld, WithheldNext int64
	// Silent and SilentNext are the parts of those two sums that belong to silent nodes, which have
	// confirmed nothing for Silence. The leader cannot recall them, because those nodes may be spending them.
	Silent, SilentNext int64
	// Absent is the part of Silent whose nodes are also gone, or back without their file. Released is the
	// units that the leader no longer withholds because it has given such a node up as lost. Both may have
	// been spent, and show as unaccounted.
	Absent, Released int64
}

// Plus is the sum of two totals.
func (t Totals) Plus(other Totals) Totals {
	t.Withheld += other.Withheld
	t.WithheldNext += other.WithheldNext
	t.Silent += other.Silent
	t.SilentNext += other.SilentNext
	t.Absent += other.Absent
	t.Released += other.Released
	return t
}

// InLaterPeriod returns the totals after the period has reset.
func (t Totals) InLaterPeriod() Totals {
	return Totals{Withheld: t.WithheldNext, WithheldNext: t.WithheldNext, Silent: t.SilentNext, SilentNext: t.SilentNext}
}

// Shares has the standby shares of one window.
//
// totals, uncounted, live and promises are derived from all. Code that changes a share in a way that affects
// them calls updateTotals afterwards.
type Shares struct {
	// all has at most one element for each pair of a node and a file.
	all []*Share
	// current returns the newest process of a node that the ledger knows, or nil.
	current func(node string) Process

	totals Totals
	// uncounted is the nodes' reservations that the record's Reserved does not include yet. The next
	// write adds them.
	uncounted int64
	// live is the number of shares that are not ended, silent or draining. New promises are
	// divided among them.
	live int
	// promises is the number of promises in the record.
	promises int
	// division has each live share's part. See target.go.
	division division
	// lastStamp is the newest stamp that this ledger has sent to any node.
	lastStamp int64
	// otherWriterAt is when another leader was last known to be active: when this ledger began,
	// or last found a record of another writer. Zero means just now; Review sets the time.
	otherWriterAt time.Time
	// plannedAt is when Plan last ran. It is zero if a share has changed since.
	plannedAt time.Time
	// recalling is true while a write cannot reserve all that it should, because the units are
	// promised to nodes that have not confirmed a smaller promise yet.
	recalling bool
	// recalledAt is when the nodes were last asked for that confirmation.
	recalledAt time.Time
}

// New begins with the entries of a record. current returns the newest process of a node, or nil.
func New(found quota.PeriodRecord, current func(node string) Process) Shares {
	s := Shares{current: current}
	s.load(found, found.Number)
	return s
}

// Totals sums the shares.
func (s *Shares) Totals() Totals { return s.totals }

// Uncounted is the nodes' reservations that the record does not include yet.
func (s *Shares) Uncounted() int64 { return s.uncounted }

// Live is the number of shares among which new promises are divided.
func (s *Shares) Live() int { return s.live }

// Promised lists the node of each share that has a promise or released units in the record.
func (s *Shares) Promised() (nodes []string) {
	for _, share := range s.all {
		if share.stored != (quota.Promise{}) || share.released != 0 {
			nodes = append(nodes, share.node)
		}
	}
	return nodes
}

// BeginPeriod moves each version of a promise (see Share) to a later period, with nothing reserved.
func (s *Shares) BeginPeriod() {
	for _, share := range s.all {
		share.stored = inLaterPeriod(share.stored)
		share.writing = inLaterPeriod(share.writing)
		share.unrecorded = inLaterPeriod(share.unrecorded) // The node may hold this promise, but the record lacks it.
		share.confirmed = inLaterPeriod(share.confirmed)
		share.sent = inLaterPeriod(share.sent)
		share.reserved, share.counted = 0, 0
		share.released = 0
		share.cleared = false  // A stated total covers only its own period.
		share.maybeForeign = 0 // So do the provider's counts.
	}
	s.updateTotals()
}

func (s *Shares) findOrAdd(node, fileID string) *Share {
	for _, share := range s.all {
		if share.node == node && share.fileID == fileID {
			return share
		}
	}
	share := &Share{node: node, fileID: fileID}
	s.all = append(s.all, share)
	return share
}

// isReplaced reports whether the node runs with another file, or without one.
func (s *Shares) isReplaced(share *Share) bool {
	p := s.current(share.node)
	return p != nil && p != share.process && !share.isAssumed()
}

// isInUse reports whether the node's current process has reported with the share's file.
func (s *Shares) isInUse(share *Share) bool {
	return share.process != nil && share.process == s.current(share.node)
}

// updateTotals recomputes the derived fields, and makes a new plan due.
func (s *Shares) updateTotals() {
	var t Totals
	s.uncounted, s.live, s.promises = 0, 0, 0
	s.plannedAt = time.Time{}
	for _, share := range s.all {
		p := share.withheld()
		left := max(p.Ceiling-share.reserved, 0)
		t.Withheld += left
		t.WithheldNext += p.Next
		s.uncounted += share.reserved - share.counted
		if share.IsPromised() {
			s.promises++
		}
		switch {
		case share.ended:
		case share.isSilent():
			t.Silent += left
			t.SilentNext += p.Next
			if share.isUnaccounted() {
				t.Absent += left
				t.Released += share.released
			}
		case !share.draining:
			s.live++
		}
	}
	s.totals = t
}
