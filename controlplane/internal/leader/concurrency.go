package leader

import (
	"cmp"
	"slices"
	"time"

	"apiproxy.internal/controlplane/internal/membership"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/wire"
)

// A provider's max_connections limits the WebSockets of the whole cluster, and its max_concurrent the open
// requests. The leader divides both among the nodes in the same way.

const (
	// concurrencyHold is how long a silent node keeps its share, unless its death is proven. Nodes never give up
	// shares for lack of a leader, so one that is cut off for longer may exceed the limit by its share.
	// Nothing is stored: nodes report their shares.
	concurrencyHold = time.Minute
	// demandLifetime is how long others make way for the waiting requests of a node that has fallen silent.
	demandLifetime = time.Duration(4 * quota.Tick)
	// timeSlice is how long a node with waiting requests keeps a share that it has just gained. Moving a
	// share takes three round trips, during which nobody uses it.
	timeSlice = 100 * time.Millisecond
)

// socketShare is a node's part of one limit. share never exceeds most, and they are equal once the node
// has confirmed share.
type socketShare struct {
	// share is the newest that was sent to the node, or that it has confirmed.
	share int
	// most is the largest share that the node may still be acting on.
	most int
	// since is the send time (Nonce) of the first report whose response had share. A confirmation repeats
	// it, or a later one, as Stamp.
	since int64
	// gainedAt is when share last grew.
	gainedAt time.Time
	// yields is the newest Yield that was sent to the node.
	yields bool
}

// contender is a responsive node in the division of one limit.
type contender struct {
	quota.SocketReport
	socketShare
	node *node
	// bound is the most that the node can have open without a larger share.
	bound int
	// next is the response that a report of the node would get now.
	next quota.SocketShare
}

// reportSockets returns the shares to send to a node, and wakes the nodes that have to act for a waiting request.
func (l *Leader) reportSockets(now time.Time, n *node, r *wire.Report) (shares map[string]quota.SocketShare) {
	n.reported = now
	if r.Epoch != l.epoch || len(l.socketLimits) == 0 {
		return nil
	}
	if n.sockets == nil {
		n.sockets = map[string]socketShare{}
	}
	for name, limit := range l.socketLimits {
		reported := r.Sockets[name].Sane()
		was, known := n.sockets[name]
		confirmed := !known || (reported.Stamp >= was.since && reported.Share == was.share)
		if confirmed {
			was.share, was.most = reported.Share, reported.Share
			n.sockets[name] = was
		}
		next, isCurrent := l.concurrencyDivisions[name].repeat(now, n, reported, was)
		if !isCurrent {
			next = l.redivideConcurrency(now, n, name, limit)
		}
		n.sockets[name] = was.after(now, r.Nonce, next)
		isUnchanged := confirmed && next.Share == was.share && next.Yield == was.yields
		if isUnchanged && reported.Want == 0 && !next.Full {
			continue
		}
		if shares == nil {
			shares = map[string]quota.SocketShare{}
		}
		shares[name] = next
	}
	return shares
}

// concurrencyDivision is the newest division of one limit. Making one visits every node, so one for each report
// would cost the square of their number.
type concurrencyDivision struct {
	at  time.Time
	all []contender
}

// repeat returns a node's part of a division of this tick, if the node has that part already and reports
// nothing new. So a share changes only by a new division.
func (d concurrencyDivision) repeat(now time.Time, n *node, reported quota.SocketReport, held socketShare) (quota.SocketShare, bool) {
	for i := range d.all { // An index would cost a busy limit more than this search costs an unused one.
		if c := &d.all[i]; c.node == n {
			reported.Stamp = c.Stamp // Each response changes it.
			return c.next, now.Sub(d.at) < tickEvery && reported == c.SocketReport && held == c.socketShare && !c.mustAct()
		}
	}
	return quota.SocketShare{}, false
}

// mustAct reports whether the node's next response differs from its last.
func (c *contender) mustAct() bool { return c.next.Share != c.share || c.next.Yield != c.yields }

// redivideConcurrency makes a new division, and returns the part of n.
func (l *Leader) redivideConcurrency(now time.Time, n *node, name string, limit int) (next quota.SocketShare) {
	all := l.divideConcurrency(now, name, limit)
	anyWaits := slices.ContainsFunc(all, func(c contender) bool { return c.Want > 0 })
	for i := range all {
		c := &all[i]
		isWoken := c.node.answered.After(c.node.reported)
		if c.node == n {
			next = c.next
		} else if anyWaits && !isWoken && c.mustAct() {
			l.answer(now, c.node, limitAnswers{wake: true}, true)
		}
	}
	l.concurrencyDivisions[name] = concurrencyDivision{now, all}
	return next
}

// after is the state once next has been sent in response to the report with that nonce.
func (s socketShare) after(now time.Time, nonce int64, next quota.SocketShare) socketShare {
	if next.Share > s.share {
		s.gainedAt = now
	}
	if next.Share != s.share {
		s.share, s.most, s.since = next.Share, max(s.most, next.Share), nonce
	}
	s.yields = next.Yield
	return s
}

// divideConcurrency decides the next share of each responsive node. A share grows only by what no other node
// can be using, so the sum never exceeds the limit.
func (l *Leader) divideConcurrency(now time.Time, name string, limit int) []contender {
	all := make([]contender, 0, len(l.nodes))
	unclaimed, available := limit, limit
	mayLackShares := l.window != 0 // The member list may still be incomplete.
	for _, n := range l.nodes {
		silent := min(now.Sub(n.since), now.Sub(n.reported))
		if silent > concurrencyHold || (n.dead && !l.mayStillDrain(n, name, silent)) {
			continue
		}
		c := contender{SocketReport: n.last.Sockets[name].Sane(), socketShare: n.sockets[name], node: n}
		c.bound = max(c.Open, c.Share, c.most)
		unclaimed -= c.bound
		mayLackShares = mayLackShares || (n.inherited && n.last.Epoch != l.epoch)
		if silent > demandLifetime || !n.stored {
			c.Want = 0
		}
		if silent > time.Duration(quota.Fresh) || n.last.Epoch != l.epoch {
			available -= c.bound
		} else {
			all = append(all, c)
		}
	}
	if !mayLackShares {
		distribute(now, all, available)
	}
	for i := range all {
		c := &all[i]
		// No share may grow while those of an earlier leader are unknown, so none is taken away either. The
		// next leader would overlook a node that is not stored.
		if mayLackShares || !c.node.stored {
			c.next.Share = c.share
		}
		c.next.Share = min(c.next.Share, max(unclaimed+c.bound, 0))
	}
	return all
}

// mayStillDrain reports whether a node that counts as dead may have open requests under max_concurrent.
// A draining node closes its port before they end.
func (l *Leader) mayStillDrain(n *node, name string, silent time.Duration) bool {
	m, _ := l.members.Get(n.last.Node)
	closedToDrain := n.last.State == status.Draining && m.Reason == membership.ReasonClosed
	_, isWebSocketLimit := l.doc.Providers[name] // Only that limit has the provider's own name.
	return closedToDrain && !isWebSocketLimit && silent < cmp.Or(l.doc.LostAfter(), concurrencyHold)
}

// distribute leaves each node what it has open, and then serves the waiting requests: by priority, then the
// node with the smallest share, then the one that has gained nothing for longest.
func distribute(now time.Time, all []contender, free int) {
	slices.SortFunc(all, func(a, b contender) int {
		return cmp.Or(b.Rank-a.Rank, a.share-b.share, a.gainedAt.Compare(b.gainedAt), cmp.Compare(a.node.last.Node, b.node.last.Node))
	})
	for i := range all {
		c := &all[i]
		c.next.Share = c.Open
		if !c.yields { // The node starts its waiting requests as soon as it has received its share.
			c.next.Share = max(c.Open, min(c.Open+c.Want, c.share))
		}
		free -= c.next.Share
	}
	excess, free := max(-free, 0), max(free, 0) // There is an excess after the limit was lowered.
	var first *contender                        // the first node whose requests go on waiting
	for i := range all {
		c := &all[i]
		lacking := c.Open + c.Want - c.next.Share
		given := min(lacking, free)
		c.next.Share, free = max(c.next.Share+given-excess, 0), free-given
		if first == nil && given < lacking {
			first = c
		}
	}
	if first == nil {
		spread(all, free)
		return
	}
	for i := range all {
		c := &all[i]
		isProvidedFor := c.Want > 0 && c.next.Share >= c.Open+c.Want // It has to wait until the share has moved.
		c.next.Full, c.next.Yield = !isProvidedFor, c.yieldsTo(now, first)
	}
}

// yieldsTo reports whether the next request that ends at the node should make room at the first one.
func (c *contender) yieldsTo(now time.Time, first *contender) bool {
	isInTimeSlice := c.next.Share > c.share || now.Sub(c.gainedAt) < timeSlice
	switch {
	case c == first, c.next.Share == 0:
		return false
	case c.Want == 0: // A new request would overtake the waiting ones.
		return true
	case isInTimeSlice:
		return false
	case c.Rank != first.Rank:
		return c.Rank < first.Rank
	}
	// Shares that differ by one cannot be more equal, but a node without any has to get its turn.
	return first.next.Share == 0 || first.next.Share+1 < c.next.Share
}

// spread gives each live node an equal part of the unused rest. That part lets the node start requests
// without asking, also without a leader. So the remainder goes to nodes that have nothing, or else stays
// where it is.
func spread(all []contender, rest int) {
	var live []*contender
	for i := range all {
		if all[i].node.last.State == status.Live {
			live = append(live, &all[i])
		}
	}
	for _, c := range live {
		c.next.Share += rest / len(live)
	}
	slices.SortStableFunc(live, func(a, b *contender) int {
		return cmp.Or(min(a.next.Share, 1)-min(b.next.Share, 1), (b.share-b.next.Share)-(a.share-a.next.Share))
	})
	for _, c := range live[:rest%max(len(live), 1)] {
		c.next.Share++
	}
}

func (l *Leader) configureSockets() {
	l.socketLimits, l.concurrencyDivisions = map[string]int{}, map[string]concurrencyDivision{}
	for name, p := range l.doc.Providers {
		if p.WebSocket != nil && p.WebSocket.MaxConnections > 0 {
			l.socketLimits[name] = p.WebSocket.MaxConnections
		}
		if p.MaxConcurrent > 0 {
			l.socketLimits[config.ConcurrencyLimit(name)] = p.MaxConcurrent
		}
	}
}
