package chain_test

import (
	"testing"
	"time"

	"apiproxy.internal/dataplane/internal/chain"
	"apiproxy.internal/shared/wire"
)

func TestRequestsOfTheFirstPoll(t *testing.T) {
	for name, row := range map[string]struct {
		given    func(*node)
		requests string
		final    uint64
	}{
		"the usual chain":         {func(*node) {}, "finalized latest", 1968},
		"the provider is down":    {func(n *node) { n.isDown = true }, "finalized", 0},
		"the chain has no tag":    {func(n *node) { n.finalLag = 0 }, "finalized finalized latest 976", 976},
		"a new development chain": {func(n *node) { n.finalLag, n.height = 0, 3 }, "finalized finalized latest", 0},
		"the head is from a backend below the finalized block": {
			func(n *node) { n.override["latest"] = header(at(1900)) }, "finalized latest", 0,
		},
		"a backend returns the head for any number": {
			func(n *node) { n.finalLag, n.override["976"] = 0, header(at(2000)) }, "finalized finalized latest 976", 0,
		},
	} {
		alone(t, evm, name, func(n *node) {
			row.given(n)
			equal(n, "requests", n.poll(), row.requests)
			equal(n, "the finalized block", n.Stats().Final, row.final)
		})
	}
}

func TestRequestsOfALaterPoll(t *testing.T) {
	type responses = map[string]chain.Response
	for name, row := range map[string]struct {
		pause    time.Duration
		blocks   uint64
		override responses
		requests string
	}{
		"one new block":                    {12 * sec, 1, nil, "latest"},
		"skipped blocks":                   {36 * sec, 3, nil, "latest 2002 2001"},
		"too many skipped blocks":          {36 * sec, 10, nil, "latest 1968"},
		"a minute later":                   {time.Minute, 1, nil, "finalized latest"},
		"the tag fails after it worked":    {5 * time.Hour, 1500, responses{"finalized": rpcError}, "finalized latest 1968"},
		"the head names no parent":         {12 * sec, 1, responses{"latest": header(at(2001).withoutParent())}, "latest 2001"},
		"a skipped block names no parent":  {36 * sec, 3, responses{"2002": header(at(2002).withoutParent())}, "latest 2002 1968"},
		"a backend is on another branch":   {36 * sec, 3, responses{"2002": header(orphan(2002))}, "latest 2002 1968"},
		"a backend lacks the newest block": {36 * sec, 3, responses{"2002": rpcError}, "latest 2002 1968"},
	} {
		alone(t, evm, name, func(n *node) {
			n.poll()
			n.override = row.override
			equal(n, "requests", n.pollAfter(row.pause, row.blocks), row.requests)
			n.expectConfirmed(2 * sec)
		})
	}
	alone(t, evm, "finality advances once a minute", func(n *node) {
		n.poll()
		n.pollAfter(40*sec, 1)
		n.pollAfter(40*sec, 1)
		equal(n, "the finalized block", n.Stats().Final, 1970)
	})
	alone(t, evm, "so it does without a tag", func(n *node) {
		n.finalLag = 0
		n.poll()
		equal(n, "requests", n.pollAfter(40*sec, 1), "latest")
		equal(n, "requests", n.pollAfter(40*sec, 1), "finalized latest 978")
	})
}

func TestPollAfterAReorg(t *testing.T) {
	for name, row := range map[string]struct {
		watched, from uint64 // Polls have seen so many blocks after 2000.
		requests      string
	}{
		"of the head":               {10, 2010, "latest"},
		"of three blocks":           {10, 2008, "latest 2009 2008"},
		"deeper than a poll goes":   {10, 2001, "latest 2009 2008 2007 2006 2005 2004 1968"},
		"below the blocks it knows": {0, 1995, "latest 1968"},
	} {
		alone(t, evm, name, func(n *node) {
			n.poll()
			for range row.watched {
				n.pollAfter(5*sec, 1)
			}
			e := n.fetch(receipt(n.newest()))
			n.reorg(row.from)
			equal(n, "requests", n.pollAfter(sec, 0), row.requests)
			n.expect(e, replaced)
			n.expectPinned(true)
		})
	}
	alone(t, evm, "of a block that only a response has named", func(n *node) {
		e := n.fetch(receipt(orphan(1999)), balanceAt(1999))
		n.poll()
		n.expect(e, replaced)
	})
	alone(t, evm, "of the finalized block, below which it need not look", func(n *node) {
		n.finalLag = 1
		n.poll()
		n.pollAfter(time.Minute, 1)
		n.reorg(2000)
		equal(n, "requests", n.poll(), "latest")
		equal(n, "resets", len(n.set.TakeResets()), 1)
	})
}

func TestPollThatConfirmsNothing(t *testing.T) {
	for name, row := range map[string]struct {
		pause     time.Duration
		head      block
		receipt   string
		isRetried bool
	}{
		"a backend is one block behind":          {3 * sec, at(1999), latestTTL, false},
		"a backend is on a shorter branch":       {3 * sec, orphan(1999), replaced, false},
		"a backend is below the finalized block": {3 * sec, at(1900), latestTTL, true},
		"the same after a pause":                 {10 * sec, at(1900), latestTTL, true},
		"a backend names a false height":         {3 * sec, orphan(90_000), replaced, false},
	} {
		alone(t, evm, name, func(n *node) {
			n.poll()
			e := n.fetch(receipt(at(2000)))
			n.override["latest"] = header(row.head)
			n.pollAfter(row.pause, 0)
			n.expectHead(2000)
			n.expect(e, row.receipt)
			equal(n, "failed polls", n.Stats().Failed, 1)
			clear(n.override)
			equal(n, "polled again", n.run(5*sec) > 0, row.isRetried)
		})
	}
	alone(t, evm, "the request for a parent fails", func(n *node) {
		n.poll()
		n.override["2002"] = noResponse
		n.pollAfter(36*sec, 3)
		n.expectConfirmed(0)
	})
}

func TestPollsFollowParentsToARepeatedReceipt(t *testing.T) {
	for name, row := range map[string]struct {
		block     uint64
		repeats   int
		meanwhile func(*node)
		requests  string
		want      string
	}{
		"as far as the receipt":          {1997, 20, func(*node) {}, "latest 1999 1998", "5s"},
		"one block for each repeat":      {1990, 3, func(*node) {}, "latest 1999 1998 1997", latestTTL},
		"until a backend lacks one":      {1990, 3, func(n *node) { n.override["1998"] = rpcError }, "latest 1999 1998", latestTTL},
		"unless the head has run away":   {1990, 3, func(n *node) { n.height += 100 }, "latest 1968", latestTTL},
		"unless a caller has fetched it": {1998, 3, func(n *node) { n.fetch(blockByNumber(at(1999))) }, "latest", "5s"},
	} {
		alone(t, evm, name, func(n *node) {
			n.poll()
			e := n.fetch(receipt(at(row.block)))
			n.wait(3 * sec)
			n.lookUp(e, row.repeats)
			row.meanwhile(n)
			equal(n, "requests", n.poll(), row.requests)
			n.expect(e, row.want)
		})
	}
}

func TestReset(t *testing.T) {
	for name, row := range map[string]struct {
		event   func(*node)
		isReset bool
	}{
		"the new chain is longer": {func(n *node) { n.restart(2010); n.poll() }, true},
		"only the tag shows the new chain": {func(n *node) {
			n.restart(2000)
			n.override["1968"] = rpcError
			n.pollAfter(time.Minute, 0)
		}, true},
		"a response shows the new chain, and a poll agrees": {func(n *node) {
			n.restart(2000)
			n.expect(n.fetch(receipt(n.block(1968))), notCached)
			n.run(sec)
		}, true},
		"a response shows another chain, and no poll agrees": {func(n *node) {
			n.expect(n.fetch(receipt(orphan(1968))), notCached)
			n.run(sec)
		}, false},
		"callers get a low head for 5 s": {func(n *node) {
			n.fetch(blockNumber(50))
			n.wait(6 * sec)
			n.fetch(blockNumber(50))
		}, true},
		"a backend far behind responds slowly": {func(n *node) {
			n.fetch(blockNumber(50))
			receive := n.send(blockNumber(50))
			n.wait(6 * sec)
			receive()
		}, false},
		"callers read only old receipts": {func(n *node) {
			n.traffic(6*sec, 18*sec, func(int) { n.fetch(receipt(at(50))) })
		}, false},
		"a backend names a lower finalized block": {func(n *node) {
			n.finalLag = 500
			n.pollAfter(time.Minute, 0)
		}, false},
	} {
		alone(t, evm, name, func(n *node) {
			n.poll()
			e := n.fetch(receipt(at(100)))
			row.event(n)
			equal(n, "the final receipt is dropped", n.fate(e) != forever, row.isReset)
			equal(n, "the shared cache is purged", len(n.set.TakeResets()) == 1, row.isReset)
		})
	}
	alone(t, evm, "the chain restarts between the requests of a poll", func(n *node) {
		n.poll()
		n.restart(2010)
		n.override["finalized"] = header(at(1970))
		n.pollAfter(time.Minute, 0)
		equal(n, "the finalized block", n.Stats().Final, 0)
		clear(n.override)
		n.pollAfter(sec, 0)
		equal(n, "the finalized block after the next poll", n.Stats().Final, 1978)
	})
	alone(t, evm, "two restarts need one purge", func(n *node) {
		for range 3 {
			n.poll()
			n.poll()
			n.restart(n.height + 10)
		}
		equal(n, "purges", len(n.set.TakeResets()), 1)
	})
	together(t, evm, "other nodes drop their results once", func(a, b *node) {
		a.poll()
		a.restart(2010)
		a.poll()
		a.poll()
		a.report()
		e := b.fetch(receipt(b.block(100)))
		a.poll()
		a.report()
		b.expect(e, forever)
		b.hear(wire.ChainNews{Lineage: []wire.Block{b.newest().id()}}) // This node has started since.
		b.expect(e, forever)
	})
}

// Node a has stored a final result, and node b finds it in the shared cache ten minutes later.
func TestFinalResultOfAnotherNodeIsVerified(t *testing.T) {
	for name, row := range map[string]struct {
		meanwhile func(b *node)
		polls     int
		want      string
	}{
		"by a new node":                 {func(*node) {}, 1, forever},
		"after a restart of the chain":  {func(b *node) { b.restart(2050) }, 1, replaced},
		"not if the block is known":     {func(b *node) { b.poll() }, 0, forever},
		"not without evm":               {func(b *node) { b.configure(plain) }, 0, latestTTL},
		"not after a reset":             {func(b *node) { b.poll(); b.restart(2050); b.poll() }, 0, replaced},
		"in vain if the provider fails": {func(b *node) { b.override["latest"], b.override["1968"] = rpcError, rpcError }, 1, forever},
		"in vain if a backend is behind and the request fails": {
			func(b *node) { b.override["latest"], b.override["1968"] = header(at(1900)), noResponse }, 1, forever,
		},
	} {
		together(t, evm, name, func(a, b *node) {
			a.poll()
			e := a.fetch(receipt(at(100)))
			a.takeNews()
			b.wait(10 * time.Minute)
			row.meanwhile(b)
			b.Adopt(b.now(), e.stamp, e.stored)
			equal(b, "polls", b.run(5*sec), row.polls)
			b.expect(e, row.want)
		})
	}
	together(t, evm, "not if the node has watched the chain since", func(a, b *node) {
		b.poll()
		a.pollAfter(time.Minute, 5)
		e := a.fetch(receipt(at(100)))
		a.takeNews()
		b.Adopt(b.now(), e.stamp, e.stored)
		equal(b, "polls", b.run(5*sec), 0)
	})
	together(t, evm, "also if a result of the new chain follows it", func(a, b *node) {
		a.poll()
		old := a.fetch(receipt(at(100)))
		a.restart(2050)
		a.poll()
		a.poll()
		current := a.fetch(receipt(a.block(100)))
		a.takeNews()
		b.Adopt(b.now(), old.stamp, old.stored)
		b.Adopt(b.now(), current.stamp, current.stored)
		b.run(sec)
		b.expect(old, replaced)
	})
}
