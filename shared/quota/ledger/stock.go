package ledger

import (
	"slices"

	"apiproxy.internal/shared/quota"
)

// A pooled bucket earns its tokens at the leader (see standby.go), but requests should not wait for them. So
// each node keeps some, its stock, within its standby share. It spends them without a message, and keeps
// them when the leader stalls or changes. If the pool cannot pay for a request, the leader recalls all stock.

const (
	// minStock is how many usual requests the bucket must hold for each node before any gets stock.
	// With fewer, most requests would arrive at the wrong node and wait for a recall.
	minStock = 2
	// restockAfter is how long tokens stay in the pool after it could not pay for a request.
	restockAfter = quota.Second / 2
	// A plan's bucket that takes slowRefill or longer to fill is pooled although it could be divided. With
	// ordinary shares it would lose most tokens when the leader fails, and be slow to earn them back.
	slowRefill = 5 * quota.Second
	// maxPooledRequests is the highest rate of such a bucket, in usual requests a second. While a
	// pooled bucket is overloaded, each request costs a message.
	maxPooledRequests = 100
)

// allowsStock reports whether tokens may rest at the nodes. A bucket that refills within a few
// reports needs all of its capacity in the pool, where it earns.
func (l *Ledger) allowsStock() bool {
	return l.params.OnDisconnect != quota.Closed && l.capacity >= quota.Refill(l.rate)
}

// refillsSlowly reports whether the limit is a plan's bucket that is pooled to preserve its tokens.
func (l *Ledger) refillsSlowly() bool {
	isPlanBucket := l.params.Usual != 0 && l.configured.Window == 0 && l.rate > 0
	if !isPlanBucket || !l.allowsStock() {
		return false
	}
	return quota.TimeFor(l.capacity, l.rate) >= slowRefill && quota.TimeFor(l.params.One(), l.rate) >= quota.Second/maxPooledRequests
}

// fullStock is a node's stock while the bucket is full, in whole requests. About a quarter of its
// share stays in the pool, so that most spikes need no recall.
func (l *Ledger) fullStock(m *member) int64 {
	one := l.params.One()
	if !l.allowsStock() || l.capacity/one < minStock*int64(l.live) {
		return 0
	}
	requests := m.nextStandby / one
	return (requests - requests/4) * one
}

// moveStock sets the reserves, which are the tokens that nodes may keep, after m has reported.
func (l *Ledger) moveStock(m *member) {
	if m.lacksTokens() {
		l.recallStock()
	}
	full := l.fullStock(m)
	switch {
	case full > 0 && m.mayUseStandby():
		m.nextReserve = m.reclaimable // Recall nothing: takeBack would drop tokens that the node returns now.
	case full == 0 || l.at < l.restockAt:
		l.recallFrom(m)
	case l.Spare()/l.params.One() >= minStock*int64(l.live):
		m.nextReserve = full
		l.restock(m)
	default:
		m.nextReserve = min(m.nextReserve, full)
	}
}

// restock fills a node's share to the same fraction as the whole bucket, up to its reserve. Less than a quarter of
// that target is not worth a message, and waits for the next renewal.
func (l *Ledger) restock(m *member) {
	one := l.params.One()
	even := fraction(m.nextStandby, min(l.Spare(), l.capacity), l.capacity)
	target := min(even+one-1, m.nextReserve, m.held.Capacity+l.level)
	missing := target - target%one - m.held.Capacity
	if missing >= target/4 || l.at-m.said >= quota.RenewStandby {
		l.grant(m, missing)
	}
}

// recallStock recalls the stock of all nodes, once for each shortage.
func (l *Ledger) recallStock() {
	if l.at >= l.restockAt {
		for _, m := range l.order {
			if m.live && !m.mayUseStandby() {
				l.recallFrom(m)
			}
		}
	}
	l.restockAt = l.at + restockAfter
}

func (l *Ledger) recallFrom(m *member) {
	if m.nextReserve > 0 {
		m.nextReserve = 0
		l.recallEnd = l.at + absentAfter
		l.markForResponse(m)
	}
}

// awaitsRecall reports whether recalled stock or slots may still pay for one of a node's requests.
func (l *Ledger) awaitsRecall(m *member) bool {
	return l.at < l.recallEnd && len(m.unpaid) > 0 && slices.Min(m.unpaid) <= l.Spare()
}
