package chain_test

import (
	"testing"
	"time"

	"apiproxy.internal/dataplane/internal/chain"
	"apiproxy.internal/shared/wire"
)

func ids(blocks ...block) (all []wire.Block) {
	for _, b := range blocks {
		all = append(all, b.id())
	}
	return all
}

func TestNodesShareWhatResponsesShow(t *testing.T) {
	together(t, plain, "a receipt raises the head", func(a, b *node) {
		a.fetch(receipt(at(2001)))
		a.report()
		b.expectHead(2001)
	})
	together(t, plain, "a reported head outranks old receipts", func(a, b *node) {
		a.fetch(receipt(at(2001)), blockNumber(2001))
		a.report()
		b.wait(6 * sec)
		b.fetch(receipt(at(1990)))
		b.expectHead(2001)
	})
	together(t, plain, "a reorg below the head", func(a, b *node) {
		a.fetch(blockNumber(2000), receipt(orphan(1990)))
		e := b.fetch(blockNumber(2000), receipt(orphan(1990)))
		a.fetch(receipt(at(1990)))
		a.report()
		b.expect(e, replaced)
	})
	together(t, evm, "the parent of a confirmed block", func(a, b *node) {
		e := b.fetch(receipt(at(1998)))
		a.pollAfter(sec, 0)
		a.fetch(blockByNumber(at(1999)))
		a.report()
		b.expect(e, "3s")
	})
	together(t, evm, "known heads and final blocks cause no messages", func(a, _ *node) {
		a.poll()
		a.takeNews()
		a.fetch(blockNumber(2000), latestBlock(at(2000)), blockByNumber(at(1968)), blockByNumber(at(1967)))
		equal(a, "messages", len(a.takeNews()), 0)
	})
}

func TestPollOfAnotherNode(t *testing.T) {
	together(t, evm, "confirms the head from when it was sent", func(a, b *node) {
		a.poll()
		a.wait(500 * ms)
		a.report()
		b.expectPinned(true)
		b.expectConfirmed(1500 * ms)
	})
	together(t, evm, "names the finalized block, however far below", func(a, b *node) {
		for range 10 {
			a.takeNews()
			a.pollAfter(5*sec, 1)
		}
		a.report()
		b.expect(b.fetch(receipt(orphan(1969))), notCached)
	})
	together(t, evm, "is ignored after a later poll", func(a, b *node) {
		a.poll()
		b.pollAfter(sec, 0)
		a.report()
		b.expectConfirmed(2 * sec)
	})
	together(t, evm, "is ignored after a response that may have had a newer block", func(a, b *node) {
		a.poll()
		b.Unread(b.now())
		a.report()
		b.expectConfirmed(0)
	})
	together(t, evm, "is ignored after a reorg", func(a, b *node) {
		a.poll()
		b.fetch(latestBlock(at(2000)), latestBlock(orphan(2000)))
		a.report()
		b.expectConfirmed(0)
	})
	together(t, evm, "counts after a reorg that it has seen too", func(a, b *node) {
		a.poll()
		b.fetch(latestBlock(orphan(2000)), latestBlock(at(2000)))
		a.report()
		b.expectConfirmed(2 * sec)
	})
	together(t, evm, "does not replace the tag by a guess", func(a, b *node) {
		b.finalLag = 1500
		b.poll()
		a.finalLag = 0
		for range 2 {
			a.pollAfter(sec, 0)
			a.report()
		}
		equal(b, "the finalized block", b.Stats().Final, 500)
	})
	for name, news := range map[string]wire.ChainNews{
		"with an older guess of finality resets nothing": {Final: 800, FinalHash: at(800).id().Hash},
		"with the tag but not its block resets nothing":  {Tagged: true},
	} {
		alone(t, evm, name, func(n *node) {
			n.finalLag = 0
			n.poll()
			e := n.fetch(receipt(at(100)))
			news.Lineage = ids(at(2000))
			n.hear(news)
			n.expect(e, forever)
		})
	}
	alone(t, evm, "makes results final without the hash of the finalized block", func(n *node) {
		n.hear(wire.ChainNews{Lineage: ids(at(2000)), Final: 1968})
		n.expect(n.fetch(receipt(at(100))), forever)
	})
}

func TestMalformedNews(t *testing.T) {
	for name, news := range map[string]wire.ChainNews{
		"a poll from the future":   {Lineage: ids(at(2000)), Age: -int64(time.Hour)},
		"a block without a hash":   {Lineage: []wire.Block{{Number: 2000}}},
		"blocks out of order":      {Lineage: ids(at(2001), at(2000))},
		"more blocks than allowed": {Lineage: ids(at(1), at(2), at(3), at(4), at(5), at(6), at(7), at(8), at(9))},
	} {
		alone(t, evm, name+" is ignored", func(n *node) {
			n.hear(news)
			n.expectHead(0)
		})
	}
	alone(t, evm, "the hash of another block is not pinned", func(n *node) {
		n.hear(wire.ChainNews{Lineage: ids(at(2000)), HeadHash: at(1999).hash})
		n.expectPinned(false)
	})
	alone(t, evm, "a finalized block above the head is not taken for the head", func(n *node) {
		n.hear(wire.ChainNews{Lineage: ids(at(2000)), HeadHash: at(2000).hash, Final: 3000, FinalHash: at(3000).id().Hash})
		n.expectPinned(true)
	})
	alone(t, evm, "ancestors of another branch confirm nothing", func(n *node) {
		e := n.fetch(receipt(orphan(1998)))
		n.pollAfter(sec, 0)
		n.hear(wire.ChainNews{Ancestors: ids(orphan(1998), orphan(1999))})
		n.expect(e, latestTTL)
	})
}

func TestOneNodePollsForTheCluster(t *testing.T) {
	together(t, evm, "also if only another node has requests", func(a, b *node) {
		b.repeat(balance, step, time.Minute)
		between(a, "polls", a.polls, 25, 38)
		equal(b, "polls of the other node", b.polls, 0)
		between(b, "paid calls", b.paid, 1, 8)
	})
	together(t, evm, "at once for a burst of requests", func(a, b *node) {
		b.lookUp(b.fetch(nullReceipt), 2)
		equal(a, "polls", a.run(500*ms), 1)
	})
	together(t, evm, "and a full reserve of savings needs no messages", func(_, b *node) {
		b.repeat(nullReceipt, step, 10*sec)
		b.messages = 0
		b.repeat(nullReceipt, step, 10*sec)
		between(b, "messages for 200 requests", b.messages, 1, 40)
	})
	together(t, evm, "unless the leader is unavailable", func(_, b *node) {
		for range 10 * sec / step {
			b.request(0, nullReceipt)
			b.pollIfDue()
			b.wait(step)
		}
		between(b, "polls", b.polls, 6, 7)
	})
	together(t, evm, "without a second wait for the leader's choice", func(a, _ *node) {
		a.poll()
		a.fetch(receipt(orphan(1968)))
		equal(a, "polls", a.run(200*ms), 1)
		a.fetch(receipt(orphan(1968)))
		equal(a, "polls", a.run(step), 1)
	})
	together(t, evm, "late enough for the others to see that it follows an unknown block", func(a, b *node) {
		a.repeat(nullReceipt, sec, 4*sec)
		reported := b.now() // The leader responds to this report, a heartbeat before it has the poll.
		b.Unread(b.now())
		a.Unread(a.now())
		for before := a.polls; a.polls == before; a.wait(ms) {
			a.pollIfDue()
			reported = a.now() - int64(step)
		}
		b.set.Hear(b.now(), reported, a.takeNews(), nil)
		b.expectPinned(true)
	})
}

func TestClaims(t *testing.T) {
	claims := func(n *node, d time.Duration) (count int) {
		for range d / step {
			_, chains := n.set.Report(n.now())
			count += len(chains)
			n.wait(step)
		}
		return count
	}
	together(t, evm, "are sent twice a second while polls are wanted", func(a, _ *node) {
		equal(a, "claims while idle", claims(a, sec), 0)
		a.fetch(receipt(at(100)))
		equal(a, "claims", claims(a, 2*sec), 4)
	})
	together(t, evm, "pause after a failed poll, so that another node takes over", func(a, _ *node) {
		a.fetch(receipt(at(100)))
		a.isDown = true
		a.poll()
		equal(a, "claims during the backoff", claims(a, 1500*ms), 0)
		equal(a, "claims after it", claims(a, 500*ms), 1)
	})
	together(t, plain, "are not sent without evm, nor is demand", func(a, _ *node) {
		a.fetch(receipt(at(2000)))
		a.takeNews()
		a.wait(sec)
		a.earlyReports = 0
		a.repeat(receipt(at(2000)), sec, 20*sec)
		equal(a, "early reports", a.earlyReports, 0)
	})
	t.Run("are not sent by a node that has had no request for the chain", func(t *testing.T) {
		s := chain.NewSet(func() { t.Error("the node reports early") })
		for range 10 {
			s.Hear(startTime, startTime, []wire.ChainNews{{Chain: chainKey, Gain: true}}, nil)
		}
	})
}
