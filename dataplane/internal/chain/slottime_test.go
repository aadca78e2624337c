package chain_test

import (
	"slices"
	"testing"
	"time"

	"apiproxy.internal/dataplane/internal/chain"
	"apiproxy.internal/shared/wire"
)

// These tests begin one second into a slot of 12 s. Until the node has checked its clock, it gives up the
// head 2 s early, so the head is confirmed for 9 s.
const restOfSlot = 9 * sec

func (n *node) beOnEthereum() {
	n.blockTime = 12 * sec
	n.wait(sec)
}

var longerTTL = changed(evm, func(s *chain.Settings) { s.LatestTTL = int64(3 * sec) })

func TestWhichChainsHaveSlots(t *testing.T) {
	for name, row := range map[string]struct {
		given      func(*node)
		confirmed  time.Duration
		requestsID bool
	}{
		"Ethereum":                          {func(*node) {}, restOfSlot, true},
		"a development chain":               {func(n *node) { n.override["id@any"] = quantity(31337) }, 2 * sec, true},
		"a fork with Ethereum's id":         {func(n *node) { n.blockTime = 5 * sec }, 2 * sec, true},
		"blocks faster than any slot":       {func(n *node) { n.blockTime = 3 * sec }, 2 * sec, false},
		"blocks off the slots":              {func(n *node) { n.blockTime = 13 * sec }, 2 * sec, false},
		"the node's clock is behind":        {func(n *node) { n.clockError = -3 * sec }, 2 * sec, true},
		"the operator has set a latest_ttl": {func(n *node) { n.configure(longerTTL) }, 3 * sec, false},
	} {
		alone(t, evm, name, func(n *node) {
			n.beOnEthereum()
			row.given(n)
			n.poll()
			n.expectConfirmed(row.confirmed)
			equal(n, "the chain id is requested", slices.Contains(n.requests, "id@any"), row.requestsID)
			equal(n, "requests of the next poll", n.poll(), "latest")
		})
	}
}

// After a first poll and the event, a second poll confirms the head.
func TestHeadIsConfirmedUntilTheNextSlot(t *testing.T) {
	for name, row := range map[string]struct {
		event     func(*node)
		confirmed time.Duration
	}{
		"an early poll does not check the clock": {func(*node) {}, restOfSlot},
		"a poll at the end of a slot does":       {func(n *node) { n.pollAfter(10*sec, 0); n.wait(2 * sec) }, 11 * sec},
		"the finalized block is older":           {func(n *node) { n.wait(time.Minute) }, restOfSlot},
		"the finalized block is the last head":   {func(n *node) { n.finalLag = 5; n.wait(time.Minute) }, restOfSlot},
		"a response has a false height":          {func(n *node) { n.fetch(latestBlock(n.block(90_000))) }, restOfSlot},
		"another node has seen a false height": {func(n *node) {
			n.hear(wire.ChainNews{Seen: at(90_000).id(), IsHead: true, Timestamp: n.block(90_000).timestamp})
		}, restOfSlot},
		"a timestamp is off the slots": {func(n *node) {
			n.wait(12 * sec)
			b := n.newest()
			b.timestamp--
			n.fetch(latestBlock(b))
		}, 2 * sec},
		"the operator sets a latest_ttl": {func(n *node) { n.configure(longerTTL) }, 3 * sec},
	} {
		alone(t, evm, name, func(n *node) {
			n.beOnEthereum()
			n.poll()
			row.event(n)
			n.poll()
			n.expectConfirmed(row.confirmed)
		})
	}
	alone(t, evm, "a head that callers repeat before the first poll does not check the clock", func(n *node) {
		n.beOnEthereum()
		n.fetch(latestBlock(n.newest()))
		n.poll()
		n.expectConfirmed(restOfSlot)
	})
	alone(t, evm, "after an unread response only a poll confirms it again", func(n *node) {
		n.beOnEthereum()
		n.poll()
		n.Unread(n.now())
		n.fetch(latestBlock(n.newest()))
		n.expectConfirmed(0)
	})
}

func TestBlockNumberLivesUntilTheNextSlot(t *testing.T) {
	newsOfHead := func(n *node) wire.ChainNews {
		return wire.ChainNews{Seen: n.newest().id(), IsHead: true, Timestamp: n.newest().timestamp}
	}
	for name, row := range map[string]struct {
		event func(*node)
		want  string
	}{
		"of the polled head":                   {func(*node) {}, "9s"},
		"of a head that a caller has fetched":  {func(n *node) { n.wait(12 * sec); n.fetch(latestBlock(n.newest())) }, "9s"},
		"of a head that another node has seen": {func(n *node) { n.wait(12 * sec); n.hear(newsOfHead(n)) }, "9s"},
		"after a head without a timestamp":     {func(n *node) { n.fetch(latestBlock(at(2000))) }, "9s"},
		"not of a block that came early":       {func(n *node) { n.height++; n.fetch(receipt(n.newest())) }, latestTTL},
		"not of a block by number":             {func(n *node) { n.wait(12 * sec); n.fetch(blockByNumber(n.newest())) }, latestTTL},
		"not by late news of a doubtful head":  {func(n *node) { n.Unread(n.now()); n.hear(newsOfHead(n)) }, latestTTL},
		"not after the operator removes evm":   {func(n *node) { e := n.fetch(blockNumber(2000)); n.configure(plain); n.expect(e, latestTTL) }, latestTTL},
	} {
		alone(t, evm, name, func(n *node) {
			n.beOnEthereum()
			n.poll()
			row.event(n)
			n.expect(n.fetch(blockNumber(n.newest().number)), row.want)
		})
	}
}

func TestSlotsInACluster(t *testing.T) {
	together(t, evm, "a node uses the slots from its first response on", func(a, b *node) {
		a.beOnEthereum()
		a.poll()
		a.report()
		b.expectConfirmed(2 * sec)
		b.fetch(gasPrice)
		a.poll()
		a.report()
		b.expectConfirmed(restOfSlot)
	})
	together(t, evm, "a node that has only listened requests no chain id", func(a, b *node) {
		b.set = chain.NewSet(func() {})
		a.beOnEthereum()
		a.poll()
		a.report()
		b.configure(evm)
		equal(b, "requests", b.poll(), "finalized latest")
		b.expectConfirmed(restOfSlot)
	})
	for name, change := range map[string]func(*wire.ChainNews){
		"news without a slot is ignored":         func(news *wire.ChainNews) { news.Slot = 0 },
		"news with a slot of an hour is ignored": func(news *wire.ChainNews) { news.Slot = 3600 },
		"news with a timestamp of -1 is ignored": func(news *wire.ChainNews) { news.Timestamp = -1 },
	} {
		alone(t, evm, name, func(n *node) {
			n.beOnEthereum()
			n.poll()
			news := wire.ChainNews{Lineage: ids(n.newest()), Slot: 12, Timestamp: n.newest().timestamp}
			change(&news)
			n.hear(news)
			n.expectConfirmed(restOfSlot)
		})
	}
}

// A caller repeats eth_blockNumber after the pause. That starts no steady polls, but a slot would save the call.
func TestOnePollLooksForSlots(t *testing.T) {
	for name, row := range map[string]struct {
		before, after func(*node) // the block "latest" is fetched in between
		pause         time.Duration
		polls         int
	}{
		"for an expired result":        {pause: 3 * sec, polls: 1},
		"not for a fresh one":          {pause: sec},
		"not with another latest_ttl":  {before: func(n *node) { n.configure(longerTTL) }, pause: 4 * sec},
		"not for a head without time":  {after: func(n *node) { n.fetch(blockNumber(2001)) }, pause: 3 * sec},
		"not after an unread response": {after: func(n *node) { n.Unread(n.now()) }, pause: 3 * sec},
		"not if the chain id is known": {before: func(n *node) { n.poll(); n.wait(2 * time.Minute) }, pause: 3 * sec},
		"not for a second time": {before: func(n *node) {
			n.blockTime = 13 * sec
			equal(n, "polls at first", n.traffic(3*sec, 9*sec, func(int) { n.request(0, latestBlock(n.newest())) }), 1)
			n.wait(2 * time.Minute)
		}, pause: 3 * sec},
	} {
		alone(t, evm, name, func(n *node) {
			n.beOnEthereum()
			if row.before != nil {
				row.before(n)
			}
			n.fetch(latestBlock(n.newest()))
			if row.after != nil {
				row.after(n)
			}
			e := n.fetch(blockNumber(n.Stats().Head))
			n.wait(row.pause)
			n.fate(e)
			equal(n, "polls", n.run(sec), row.polls)
		})
	}
}

func TestSteadyPollsWaitForTheNextSlot(t *testing.T) {
	for name, row := range map[string]struct {
		event func(*node)
		polls int
	}{
		"while nothing happens":          {func(*node) {}, 0},
		"unless the chain may be reset":  {func(n *node) { n.fetch(blockNumber(50)) }, 1},
		"unless the head is in doubt":    {func(n *node) { n.Unread(n.now()); n.fetch(latestBlock(n.newest())) }, 1},
		"unless a receipt needs parents": {func(n *node) { e := n.fetch(receipt(at(1997))); n.wait(2 * sec); n.lookUp(e, 2) }, 1},
	} {
		alone(t, evm, name, func(n *node) {
			n.beOnEthereum()
			n.poll()
			e := n.fetch(nullReceipt)
			n.lookUp(e, 2)
			row.event(n)
			equal(n, "polls", n.run(2*sec), row.polls)
		})
	}
}

// A head can be replaced, a block can come early, and the node's clock can be wrong.
func TestRisenNonceEndsBalancesWithinASlot(t *testing.T) {
	for name, clockError := range map[string]time.Duration{"the clock is right": 0, "it is behind": -7 * sec} {
		alone(t, evm, name, func(n *node) {
			n.beOnEthereum()
			n.clockError = clockError
			n.wait(-clockError)
			n.nonce(wallet, 7)
			n.poll()
			before := n.fetch(balance)
			n.wait(4 * sec)
			n.expectConfirmed(restOfSlot - 4*sec)
			n.nonce(wallet, 8)
			n.expect(before, replaced)
			n.expectPinned(false)
		})
	}
}

func TestPauseOfPinningEndsWithinASlot(t *testing.T) {
	const interval = 1600 * ms
	// fail lets so many pinned calls fail, a millisecond apart.
	fail := func(n *node, calls int) {
		for range calls {
			n.PausePinning(n.now())
			n.wait(ms)
		}
	}
	onEthereum := func(name string, test func(*node)) {
		alone(t, evm, name, func(n *node) {
			n.beOnEthereum()
			n.poll()
			test(n)
		})
	}
	onEthereum("the next call is pinned after one failure", func(n *node) {
		fail(n, 1)
		n.expectPinned(true)
	})
	onEthereum("calls that fail together count twice at most", func(n *node) {
		fail(n, 10)
		n.wait(interval - 20*ms)
		n.expectPinned(false)
		n.wait(20 * ms)
		n.expectPinned(true)
	})
	onEthereum("a pin that works resets the pause", func(n *node) {
		fail(n, 2)
		n.wait(interval)
		n.PinWorked()
		fail(n, 1)
		n.expectPinned(true)
	})
	onEthereum("a pause beyond the slot ends only with a poll", func(n *node) {
		n.pollAfter(restOfSlot+sec, 0) // It confirms the head for a second of the next slot.
		fail(n, 2)
		n.wait(interval)
		n.expectPinned(false)
		n.poll()
		n.expectPinned(true)
	})
	onEthereum("an upstream that refuses hashes is tried ever more rarely", func(n *node) {
		failures := 0
		for second := range 240 {
			if second%12 == 0 {
				n.poll()
			}
			if n.View().MayPin(n.now()) {
				fail(n, 1)
				failures++
			}
			n.wait(sec)
		}
		between(n, "calls that were paid twice", failures, 6, 9)
	})
}
