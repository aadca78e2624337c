package chain_test

import (
	"testing"
	"time"

	"apiproxy.internal/shared/wire"
)

const wallet = 5

// nonce shows the node a wallet's nonce, and reports whether the response waits for the other nodes.
func (n *node) nonce(sender, nonce uint64) (isUrgent bool) {
	_, isUrgent = n.ObserveNonce(n.now(), sender, nonce)
	return isUrgent
}

// nonceTooLow is nonce for the refusal of a transaction.
func (n *node) nonceTooLow(digest uint64) (isUrgent bool) {
	_, isUrgent = n.ObserveUsedNonce(n.now(), digest)
	return isUrgent
}

// Both nodes know that the wallet's nonce is 7. The event is at node a, and both must end the same results.
func TestNoResultContradictsAMinedTransaction(t *testing.T) {
	type fates struct{ nullReceipt, revert, balance, gasPrice string }
	var (
		unchanged = fates{latestTTL, latestTTL, latestTTL, latestTTL}
		allGone   = fates{replaced, replaced, replaced, replaced}
	)
	for name, row := range map[string]struct {
		event func(*node)
		want  fates
	}{
		"the same nonce":               {func(n *node) { n.nonce(wallet, 7) }, unchanged},
		"a lower nonce":                {func(n *node) { n.nonce(wallet, 6) }, unchanged},
		"a higher nonce":               {func(n *node) { n.nonce(wallet, 8) }, allGone},
		"a nonce that a reorg freed":   {func(n *node) { n.nonce(wallet, 6); n.nonce(wallet, 7) }, allGone},
		"the nonce of a new wallet":    {func(n *node) { n.nonce(wallet+1, 0) }, unchanged},
		"the first of a used wallet":   {func(n *node) { n.nonce(wallet+1, 3) }, fates{replaced, latestTTL, latestTTL, latestTTL}},
		"the error nonce too low":      {func(n *node) { n.nonceTooLow(transaction) }, allGone},
		"a new block":                  {func(n *node) { n.fetch(blockNumber(2001)) }, allGone},
		"a receipt from the new block": {func(n *node) { n.fetch(receipt(at(2001))); n.ObserveReceipt(n.View(), "", at(2001).id()) }, allGone},
	} {
		together(t, evm, name, func(a, b *node) {
			a.nonce(wallet, 7)
			a.poll()
			a.report()
			null, reverted, pinned, price := a.fetch(nullReceipt), a.fetch(revert), a.fetch(balance), a.fetch(gasPrice)
			row.event(a)
			a.report()
			for _, n := range a.cluster {
				equal(n, "results", fates{n.fate(null), n.fate(reverted), n.fate(pinned), n.fate(price)}, row.want)
			}
		})
	}
	together(t, evm, "a nonce that is higher only for the other node", func(a, b *node) {
		b.nonce(wallet, 7)
		e := b.fetch(gasPrice)
		a.nonce(wallet, 8)
		a.report()
		b.expect(e, replaced)
	})
	together(t, evm, "a nonce that arrives directly and through the leader counts once", func(a, b *node) {
		a.nonce(wallet, 7)
		a.report()
		news, _ := a.ObserveNonce(a.now(), wallet, 8)
		b.hear(news)
		e := b.fetch(gasPrice)
		a.report()
		b.expect(e, latestTTL)
	})
	alone(t, evm, "a balance returns if the nonce was from the same block", func(n *node) {
		n.poll()
		e := n.fetch(balance)
		n.nonceTooLow(transaction)
		n.pollAfter(sec, 0)
		n.expect(e, "3s")
	})
}

func TestNullReceipt(t *testing.T) {
	others := func(n *node, count uint64) {
		for i := range count {
			n.Mined(1000 + i)
		}
	}
	for name, row := range map[string]struct {
		event func(*node)
		want  string
	}{
		"another transaction is mined":      {func(n *node) { others(n, 1) }, latestTTL},
		"its transaction is mined":          {func(n *node) { n.Mined(transaction) }, replaced},
		"and 4,096 more":                    {func(n *node) { n.Mined(transaction); others(n, 4096) }, replaced},
		"memory is bounded":                 {func(n *node) { n.Mined(transaction); others(n, 8192) }, latestTTL},
		"a poll follows an unread response": {func(n *node) { n.Unread(n.now()); n.poll() }, replaced},
	} {
		alone(t, evm, name, func(n *node) {
			n.poll()
			e := n.fetch(nullReceipt)
			row.event(n)
			n.expect(e, row.want)
		})
	}
	alone(t, evm, "on a fast chain only a revert is reused", func(n *node) {
		n.outrunPolls()
		n.expect(n.fetch(nullReceipt), replaced)
		n.expect(n.fetch(revert), latestTTL)
	})
	alone(t, evm, "a transaction without a readable hash ends no revert", func(n *node) {
		n.poll()
		n.Mined(0)
		n.expect(n.fetch(revert), latestTTL)
	})
	alone(t, evm, "only blocks near the head are searched for transactions", func(n *node) {
		v := n.View()
		equal(n, "a result without a block", v.IsNearHead(0), false)
		n.poll()
		v = n.View()
		equal(n, "a recent block", v.IsNearHead(1990), true)
		equal(n, "a block of a backfill", v.IsNearHead(100), false)
	})
}

func TestWhichResponsesWaitForTheOtherNodes(t *testing.T) {
	for name, row := range map[string]struct {
		respond func(*node) bool
		waits   bool
	}{
		"the first nonce of a used wallet": {func(n *node) bool { return n.nonce(wallet, 7) }, true},
		"the same, long after any receipt": {func(n *node) bool { n.wait(2 * time.Minute); return n.nonce(wallet, 7) }, false},
		"the nonce of a new wallet":        {func(n *node) bool { return n.nonce(wallet, 0) }, false},
		"a known nonce":                    {func(n *node) bool { n.nonce(wallet, 7); return n.nonce(wallet, 7) }, false},
		"a higher nonce":                   {func(n *node) bool { n.nonce(wallet, 7); return n.nonce(wallet, 8) }, true},
		"a refused transaction":            {func(n *node) bool { return n.nonceTooLow(transaction) }, true},
		"its rebroadcast":                  {func(n *node) bool { n.nonceTooLow(transaction); return n.nonceTooLow(transaction) }, false},
		"its rebroadcast after a reorg":    {func(n *node) bool { n.nonceTooLow(transaction); n.fetch(removedLog); return n.nonceTooLow(transaction) }, true},
		"a second unreadable transaction":  {func(n *node) bool { n.nonceTooLow(0); return n.nonceTooLow(0) }, true},
	} {
		together(t, evm, name, func(a, b *node) {
			b.NoteReceiptRequest(b.now())
			b.report()
			equal(a, "waits", row.respond(a), row.waits)
		})
	}
	together(t, evm, "repeated requests cause few messages", func(a, _ *node) {
		a.traffic(sec, 30*sec, func(int) {
			a.NoteReceiptRequest(a.now())
			a.ObserveReceipt(a.View(), "", wire.Block{Number: 2000})
			a.nonce(wallet, 0)
		})
		equal(a, "messages: three for the requests, one for the receipt and one for the nonce", a.messages, 5)
	})
}

// Node a has not yet received the news when it stores the result, which b then finds in the shared cache.
func TestResultIsAsOldAsItsRequest(t *testing.T) {
	for name, c := range map[string]call{"null receipt": nullReceipt, "state": gasPrice} {
		together(t, evm, name, func(a, b *node) {
			a.poll()
			a.report()
			receive := a.send(c)
			a.time.Add(int64(ms))
			b.nonceTooLow(transaction)
			a.time.Add(int64(ms))
			e := receive()
			b.poll()
			b.expect(e, replaced)
		})
	}
}
