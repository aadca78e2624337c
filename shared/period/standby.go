package period

import (
	"time"

	"apiproxy.internal/shared/quota"
)

// This file is the leader's side of standby shares. A standby share is a part of a period that a
// node may spend while it has no leader. The leader grants it as a promise (quota.Promise), and
// the stored record withholds that amount from all other nodes. To use the promise, the node
// reserves units from it in a file on its own disk, and reports the sum when a leader is back.
//
// Two rules keep the record ahead of what the nodes may spend, even while two leaders are running:
//
//   - A ledger promises no more than the record withholds. It promises nothing until it has
//     completed a write that began when the node was already following it. That write fences out
//     earlier leaders: their compare-and-set fails, so they cannot lower the node's entry.
//   - A ledger withholds less only when the node has confirmed a response that was sent after the
//     ledger last saw a record of another writer.
//
// A stamp is a number that grows with each response. A node confirms a response by repeating its
// stamp in a report.

// Lead is how long a deposed leader may go on making promises after another has taken over.
const Lead = 15 * time.Second

// promiseTotals are sums over the standby shares of a window, in thousandths of a unit.
type promiseTotals struct {
	// withheld is what the nodes may still reserve of the current period. withheldNext is what
	// they may reserve of each later period.
	withheld, withheldNext int64
	// silent and silentNext are the parts of those two sums that belong to silent nodes. The
	// leader cannot recall them, because a silent node may be spending them.
	silent, silentNext int64
	// absent is the part of silent that belongs to absent nodes, and released is what such nodes
	// may have spent although it is not withheld. Together they are the unaccounted units.
	absent, released int64
	// shortfall is what the next write has to reserve for waiting requests. Ledger.serve sets it.
	shortfall int64
}

// add adds the totals of a ledger that counts for the same window under another name. If that
// ledger's period is over, its promises for later periods are the ones that apply now.
func (p *promiseTotals) add(other promiseTotals, over bool) {
	if over {
		other.withheld = other.withheldNext
		other.silent = other.silentNext
		other.absent = 0
		other.released = 0
		other.shortfall = 0
	}
	p.withheld += other.withheld
	p.withheldNext += other.withheldNext
	p.silent += other.silent
	p.silentNext += other.silentNext
	p.absent += other.absent
	p.released += other.released
	p.shortfall += other.shortfall
}

// standbyState is what a ledger knows about the standby shares of its window.
//
// The totals (except shortfall), uncounted and liveShares are derived from shares. Code that
// changes a share in a way that affects them calls updateTotals afterwards.
type standbyState struct {
	promiseTotals
	// shares has at most one element for each pair of a node and a file.
	shares []*standbyShare
	// uncounted is what nodes have reserved from their shares and the record's Reserved does not
	// include yet. The next write adds it.
	uncounted int64
	// liveShares is the number of shares that are not ended, silent or draining. New promises are
	// divided among them.
	liveShares int
	// division says how. See share.go.
	division division
	// lastStamp is the newest stamp that this ledger has sent to any node.
	lastStamp int64
	// otherWriterAt is when another leader was last known to be active: when this ledger began,
	// or last found a record of another writer. Zero means just now; reviewShares sets the time.
	otherWriterAt time.Time
	// plannedAt is when planPromises last ran. It is zero if a share has changed since.
	plannedAt time.Time
	// recalling is true while a write cannot reserve all that it should, because the units are
	// promised to nodes that have not confirmed a smaller promise yet.
	recalling bool
	// recalledAt is when the nodes were last asked for that confirmation.
	recalledAt time.Time
}

// standbyShare is the leader's view of one node's standby share. The share belongs to the file in
// which the node records what it reserves, and not to the process. A restarted node therefore
// continues its share, and a node that has lost its file gets a new one.
//
// The store, the leader and the node learn of a change at different times, so there are five
// versions of the promise. The following always holds. Promises are compared field by field.
//
//  1. The ledger withholds the largest of stored, writing and unrecorded, less what the node has
//     reserved already. Whether or not the write in progress succeeds, no unit that the node may
//     use is handed to another node.
//  2. A promise is sent only while fenced is true. At that moment sent <= stored, and if a write
//     is in progress also sent <= writing. The disk is thus always ahead of the node.
//  3. The node holds at most upperBound(). Once it has confirmed the last response that raised its
//     promise, that is min(confirmed, stored), because all later responses carry the same promise
//     or a smaller one. Until then it is max(stored, unrecorded).
//  4. A write never lowers the entry below upperBound(), except by parts that the node cannot use
//     any more, or because the share is lost or cleared. To take units back, the leader therefore lowers sent first, then the node lowers
//     confirmed, and only then do writing and stored follow. To give more, the order is writing,
//     stored, sent, confirmed.
//  5. unrecorded is cleared as soon as the store returns a record that covers it. Before that, it
//     is lowered with the entry of each write.
//  6. counted <= reserved. Within a period both only grow, and at a boundary both return to 0.
type standbyShare struct {
	// node and fileID identify the share. fileID is quota.PromiseReport.Holder.
	node, fileID string
	// account belongs to the newest process that has reported with this file. It is nil if the
	// share is known only from the record.
	account *account

	// stored is the node's entry in the record that the store last returned.
	stored quota.Promise
	// writing is the node's entry in the write in progress. It is zero between writes.
	writing quota.Promise
	// unrecorded is a promise that the node may hold although the record does not show it: the
	// store was lost or rolled back, or an older release has dropped the entry. The next write
	// puts it back.
	unrecorded quota.Promise
	// confirmed is the promise that the node held when it reported confirmedStamp.
	confirmed quota.Promise
	// sent is the newest promise that this ledger has sent to the node's current process.
	sent quota.Promise

	// reserved is what the node is known to have reserved from its share in this period. It also
	// includes the rest of a promise that an operator's figure has accounted for.
	reserved int64
	// counted is the part of reserved that the record's Reserved includes.
	counted int64
	// countedSent is the value of counted in the last stamped response.
	countedSent int64
	// maybeForeign is what the provider's counters have added to foreign use since the node's last
	// report. It may be the node's own use.
	maybeForeign int64

	// released is the entry's quota.PromiseEntry.Released in the record that the store last
	// returned.
	released int64

	// firstStamp is the first stamp that the node was sent since the ledger last saw another
	// writer's record. It is 0 if none was sent.
	firstStamp int64
	// raisedStamp is the stamp of the last response that raised the promise, or that carried the
	// first one. It is 0 if no promise was sent, or none since a write did not succeed.
	raisedStamp int64
	// confirmedStamp is the newest stamp that the node has repeated in a report.
	confirmedStamp int64

	// fencing is true while a write is in progress that began when the node was following this
	// ledger. fenced is true once such a write has succeeded, and until a write does not succeed
	// or another writer's record appears.
	fencing, fenced bool
	// ended is true if the node's process has ended and left no promise in its file.
	ended bool
	// silent is true if the node has confirmed nothing for 2 s, or if its current process has not
	// reported with this file. The node may then be using its share.
	silent bool
	// draining is true while the node should have no promise. See Ledger.Draining.
	draining bool
	// abandoned is true if the node is not expected to return with this file. See Ledger.Expect.
	abandoned bool
	// absent is true if the node is gone or runs with another file, so that nobody knows what it has
	// spent of its promise. lost is true if the promise is then given to others, and cleared if its
	// units are accounted for in another way. All three end with a report. See unaccounted.go.
	absent, lost, cleared bool
	// confirmedAt is when the node last confirmed a stamp, or had none to confirm. Silence is
	// measured from it. promisedAt is when the node was last sent a promise or reported an
	// unrecorded one. Expiry is measured from it.
	confirmedAt, promisedAt time.Time
}

// followsThisLedger reports whether the node has confirmed a response that was sent after the
// ledger last saw another writer's record.
func (share *standbyShare) followsThisLedger() bool {
	return share.firstStamp != 0 && share.confirmedStamp >= share.firstStamp
}

// upperBound is the largest promise that the node may hold.
func (share *standbyShare) upperBound() quota.Promise {
	switch {
	case share.ended:
		return quota.Promise{}
	case share.raisedStamp != 0 && share.confirmedStamp >= share.raisedStamp: // No response that is still in transit has a larger promise.
		return minPromise(share.confirmed, share.stored)
	}
	return maxPromise(share.stored, share.unrecorded)
}

// unrecallable is what a silent node may still reserve from its share. It is available to that
// node, but to no other. share may be nil.
func (share *standbyShare) unrecallable() int64 {
	if share == nil || !share.silent || share.ended {
		return 0
	}
	return max(share.stored.Ceiling-share.reserved, 0)
}

func (s *standbyState) findOrAdd(node, fileID string) *standbyShare {
	for _, share := range s.shares {
		if share.node == node && share.fileID == fileID {
			return share
		}
	}
	share := &standbyShare{node: node, fileID: fileID}
	s.shares = append(s.shares, share)
	return share
}

// updateTotals recomputes what is derived from the shares, and makes the next Write plan the
// promises again.
func (s *standbyState) updateTotals() {
	s.promiseTotals = promiseTotals{shortfall: s.shortfall}
	s.uncounted, s.liveShares = 0, 0
	s.plannedAt = time.Time{}
	for _, share := range s.shares {
		p := maxPromise(maxPromise(share.stored, share.writing), share.unrecorded)
		left := max(p.Ceiling-share.reserved, 0)
		s.withheld += left
		s.withheldNext += p.Next
		s.uncounted += share.reserved - share.counted
		switch {
		case share.ended:
		case share.silent:
			s.silent += left
			s.silentNext += p.Next
			if share.isUnaccounted() {
				s.absent += left
				s.released += share.released
			}
		case !share.draining:
			s.liveShares++
		}
	}
}

// beginPeriod moves all shares to a later period, in which nothing is reserved yet.
func (s *standbyState) beginPeriod() {
	for _, share := range s.shares {
		share.stored = inLaterPeriod(share.stored)
		share.writing = inLaterPeriod(share.writing)
		share.unrecorded = inLaterPeriod(share.unrecorded)
		share.confirmed = inLaterPeriod(share.confirmed)
		share.sent = inLaterPeriod(share.sent)
		share.reserved, share.counted = 0, 0
		share.released = 0
		share.cleared = false
		share.maybeForeign = 0
	}
	s.updateTotals()
}

// load replaces the stored promises by the entries of a record. number is the current period; the
// record is of that period or an earlier one.
func (s *standbyState) load(r quota.PeriodRecord, number int64) {
	for _, share := range s.shares {
		share.stored, share.writing = quota.Promise{}, quota.Promise{}
		share.released = 0
	}
	if r.Promises != nil {
		for _, e := range *r.Promises {
			if r.Number < number {
				e.Promise, e.Drawn = inLaterPeriod(e.Promise), 0
				e.Released = 0
			}
			share := s.findOrAdd(e.Node, e.Holder)
			share.stored = e.Sane()
			share.released = min(max(e.Released, 0), quota.MaxTotal)
			share.counted = max(share.counted, min(e.Drawn, quota.MaxTotal))
			share.reserved = max(share.reserved, share.counted)
		}
	}
	for _, share := range s.shares {
		if maxPromise(share.stored, share.unrecorded) == share.stored {
			share.unrecorded = quota.Promise{}
		}
	}
	s.updateTotals()
}
