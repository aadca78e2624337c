package standby

import (
	"time"

	"apiproxy.internal/shared/quota"
)

// Share is the leader's view of one node's standby share: the units that the node may spend without a
// leader, under a lease called a promise. The share belongs to the file in which the node records its
// reservations, and not to the process. A restarted node therefore continues its share, and a node that
// has lost its file gets a new one.
//
// The store, the leader and the node learn of a change at different times, so there are five
// versions of the promise. Promises are compared field by field. The following holds, but the node of a lost or
// cleared share may hold more than rules 1 and 3 say (absent.go).
//
//  1. The ledger withholds the largest of stored, writing and unrecorded, less what the node has
//     reserved already. Whether or not the write in progress succeeds, no unit that the node may
//     use is handed to another node.
//  2. A promise is sent only while the share is fenced. At that moment sent <= stored, and if a write
//     is in progress also sent <= writing. The store thus has it before the node does.
//  3. The node holds at most upperBound(). Once it has confirmed the last response that raised its
//     promise, that is min(confirmed, stored), because all later responses carry the same promise
//     or a smaller one. Until then it is max(stored, unrecorded).
//  4. A write never lowers the entry below upperBound(), except by parts that the node cannot use
//     any more, or because the share is lost or cleared. To take units back, the leader therefore
//     lowers sent first, then the node lowers confirmed, and only then do writing and stored follow.
//     To give more, the order is writing, stored, sent, confirmed.
//  5. unrecorded is cleared as soon as the store returns a record that covers it. Before that, it
//     is lowered with the entry of each write.
//  6. counted <= reserved. Within a period both only grow, and at a boundary both return to 0.
type Share struct {
	// node and fileID identify the share. fileID is quota.PromiseReport.Holder.
	node, fileID string
	// process is the newest that has reported with this file. It is nil if the share is known
	// only from the record.
	process Process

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

	// reserved is the node's known reservations from its share in this period. It also includes the rest
	// of a promise that an operator's figure has accounted for.
	reserved int64
	// counted is the part of reserved that the record's Reserved includes.
	counted int64
	// countedSent is the value of counted in the last stamped response.
	countedSent int64
	// maybeForeign is the use that the provider's counters have attributed to other programs since the
	// node's last report. It may be the node's own.
	maybeForeign int64

	// released is the entry's quota.PromiseEntry.Released in the record that the store last
	// returned.
	released int64

	// A stamp is a response's send time, which the node confirms by repeating it in a report.
	//
	// firstStamp is the first stamp that the node was sent since the ledger last saw another writer's
	// record. It is 0 if none was sent.
	firstStamp int64
	// raisedStamp is the stamp of the last response that raised the promise, or that carried the
	// first one. It is 0 if no promise was sent, or none since a write did not succeed or the node came back to a
	// lost or cleared share.
	raisedStamp int64
	// confirmedStamp is the newest stamp that the node has repeated in a report.
	confirmedStamp int64
	// postponedStamp is the newest stamp confirmed by a report that omits the window. It confirms no promise.
	postponedStamp int64

	fence    fence
	presence presence
	// ended is true if the node's process has ended and left no promise in its file.
	ended bool
	// draining is true while the node should have no promise. See SetDraining.
	draining bool
	// abandoned is true if the node is not expected to return with this file. See Expect.
	abandoned bool
	// forgotten is true if an operator has declared the node dead. The next report resets it.
	forgotten bool
	// cleared is true if a stated total or a final report accounts for an absent node's units. The next
	// report resets it. See absent.go.
	cleared bool
	// confirmedAt is when the node last confirmed a stamp, or had none to confirm. Silence is
	// measured from it. promisedAt is when the node was last sent a promise or reported an
	// unrecorded one. Expiry is measured from it.
	confirmedAt, promisedAt time.Time
}

// fence says whether earlier leaders can still lower a node's entry. A write that does not succeed,
// and a record of another writer, lead back to unfenced.
type fence int

const (
	// unfenced means that they may. The node gets no promise.
	unfenced fence = iota
	// fencing means that a write is in progress that began when the node was following this ledger.
	fencing
	// fenced means that such a write has succeeded.
	fenced
)

// presence says how far contact with a node is lost. From silent on, each state includes those before it. Any
// report takes an absent or lost node back to silent, and one that confirms a new stamp to responsive.
type presence int

const (
	// responsive means that the node confirms responses, and so does not use its share.
	responsive presence = iota
	// silent means that the node has confirmed nothing for Silence, or that its current process has
	// not reported with this file. It may be using its share.
	silent
	// absent means that the node is gone or runs with another file. Nobody knows what it has spent.
	absent
	// lost means that the node is given up (cluster.lost_after, or an operator), and that its promise goes to other nodes.
	lost
)

func (share *Share) isSilent() bool { return share.presence >= silent }

func (share *Share) isAbsent() bool { return share.presence >= absent }

// withheld is the promise that no other node can get.
func (share *Share) withheld() quota.Promise {
	return maxPromise(maxPromise(share.stored, share.writing), share.unrecorded)
}

// followsThisLedger reports whether the node has confirmed a response that was sent after the
// ledger last saw another writer's record.
func (share *Share) followsThisLedger() bool {
	return share.firstStamp != 0 && share.confirmedStamp >= share.firstStamp
}

// upperBound is the largest promise that the node may hold.
func (share *Share) upperBound() quota.Promise {
	switch {
	case share.ended:
		return quota.Promise{}
	case share.raisedStamp != 0 && share.confirmedStamp >= share.raisedStamp: // No response that is still in transit has a larger promise.
		return minPromise(share.confirmed, share.stored)
	}
	return maxPromise(share.stored, share.unrecorded)
}

// Unrecallable is the units that a silent node may still reserve from its share. No other node can get
// them. share may be nil.
func (share *Share) Unrecallable() int64 {
	if share == nil || !share.isSilent() || share.ended {
		return 0
	}
	return max(share.stored.Ceiling-share.reserved, 0)
}

// ConfirmedStamp is the newest stamp that the node has confirmed, in nanoseconds since 1970, or 0.
func (share *Share) ConfirmedStamp() int64 { return max(share.confirmedStamp, share.postponedStamp) }

// Postpone records that the node has received the response at stamp, which omitted this share but still
// postpones its use.
func (share *Share) Postpone(now time.Time, stamp int64) {
	if stamp > share.postponedStamp && !share.isSilent() {
		share.postponedStamp = stamp
		share.confirmedAt = now
	}
}

// IsPromised reports whether the stored record has a promise for the node.
func (share *Share) IsPromised() bool { return share.stored.Hold > 0 }

// IsEmpty reports whether neither the ledger nor the node knows of a promise or of uncounted units.
func (share *Share) IsEmpty(r quota.PromiseReport) bool {
	return maxPromise(maxPromise(share.withheld(), share.sent), r.Promise) == quota.Promise{} && r.Drawn <= r.Counted
}

// IsUnstored reports whether the record lacks the node's reservations, or the end of its process.
func (share *Share) IsUnstored() bool {
	return share.reserved > share.counted || (share.ended && share.stored != quota.Promise{})
}

func minPromise(a, b quota.Promise) quota.Promise {
	return quota.Promise{Ceiling: min(a.Ceiling, b.Ceiling), Next: min(a.Next, b.Next), Hold: min(a.Hold, b.Hold)}
}

func maxPromise(a, b quota.Promise) quota.Promise {
	return quota.Promise{Ceiling: max(a.Ceiling, b.Ceiling), Next: max(a.Next, b.Next), Hold: max(a.Hold, b.Hold)}
}

// inLaterPeriod returns the promise after the period has reset.
func inLaterPeriod(p quota.Promise) quota.Promise {
	p.Ceiling = p.Next
	return p
}
