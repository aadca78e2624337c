package chain

import (
	"slices"

	"apiproxy.internal/shared/wire"
)

// acceptanceLasts is how long a transaction may take to reach the other upstreams.
const acceptanceLasts = 2 * minute

// acceptances are the transactions that upstreams have accepted lately. A key with a sender has the nonce 0, so it
// stands for all transactions of that sender at the upstream.
type acceptances struct {
	recent[wire.Acceptance, acceptance]
}

type acceptance struct {
	next uint64 // the sender's lowest unused nonce
	at   int64
}

func (m *acceptances) find(now int64, key wire.Acceptance) (acceptance, bool) {
	if a, found := m.get(key); found && now-a.at < acceptanceLasts {
		return a, true
	}
	return acceptance{}, false
}

func (m *acceptances) add(now int64, tx wire.Acceptance) {
	if tx.Upstream == "" {
		return
	}
	key := tx
	if tx.Sender != 0 {
		key.Nonce = 0
	}
	earlier, _ := m.find(now, key)
	m.set(key, acceptance{next: max(earlier.next, tx.Nonce+1), at: now})
}

// ObserveAcceptance returns news that the other nodes must have before the caller has the response.
func (c *Chain) ObserveAcceptance(now int64, tx wire.Acceptance) wire.ChainNews {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.accepted.add(now, tx)
	news := wire.ChainNews{Chain: c.id, Accepted: tx}
	c.set.publishIfRoom(news)
	return news
}

// ObservePendingNonce takes an upstream's result for a sender's nonce at "pending", which was requested at sent. It
// reports whether a transaction at another upstream has used that nonce.
func (c *Chain) ObservePendingNonce(now, sent int64, upstream string, sender, nonce uint64) (isUsed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	// An upstream may have dropped the transaction, or queued it behind a gap. Others need not count it then either.
	own := wire.Acceptance{Upstream: upstream, Sender: sender}
	if a, found := c.accepted.find(now, own); found && sent > a.at && nonce != a.next {
		c.accepted.set(own, acceptance{next: nonce, at: a.at})
	}
	// A transaction of an unknown sender may be this one's. If all upstreams have one, they must still serve its nonce.
	_, hasUnknown := c.accepted.find(now, wire.Acceptance{Upstream: upstream, Nonce: nonce})
	return slices.ContainsFunc(c.settings.Upstreams, func(other string) bool {
		a, _ := c.accepted.find(now, wire.Acceptance{Upstream: other, Sender: sender})
		_, otherHasUnknown := c.accepted.find(now, wire.Acceptance{Upstream: other, Nonce: nonce})
		return other != upstream && (nonce < a.next || (otherHasUnknown && !hasUnknown))
	})
}
