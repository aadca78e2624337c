package chain_test

import (
	"testing"
	"time"

	"apiproxy.internal/dataplane/internal/chain"
)

func TestHeadFallsOnlyWhenNobodyRepeatsIt(t *testing.T) {
	for name, row := range map[string]struct {
		before []call
		pause  time.Duration
		then   call
		head   uint64
	}{
		"a backend is behind":             {[]call{blockNumber(2000)}, sec, blockNumber(1990), 2000},
		"the lower head lasts":            {[]call{blockNumber(2000)}, 6 * sec, blockNumber(1990), 1990},
		"an old receipt":                  {[]call{blockNumber(2000)}, 6 * sec, receipt(at(1990)), 2000},
		"only receipts for over a minute": {[]call{blockNumber(2000)}, 61 * sec, receipt(at(1990)), 1990},
		"a new receipt after a false one": {[]call{blockNumber(2000), receipt(orphan(2050))}, 6 * sec, receipt(at(2001)), 2001},
	} {
		alone(t, plain, name, func(n *node) {
			n.fetch(row.before...)
			n.wait(row.pause)
			n.fetch(row.then)
			n.expectHead(row.head)
		})
	}
}

func TestJumpOfTheHeadNeedsASecondResponse(t *testing.T) {
	for name, row := range map[string]struct {
		calls []call
		head  uint64
	}{
		"one false height":             {[]call{blockNumber(900)}, 100},
		"two responses agree":          {[]call{blockNumber(900), blockNumber(901)}, 901},
		"an old receipt comes between": {[]call{blockNumber(900), receipt(at(90)), blockNumber(901)}, 901},
		"the true head comes between":  {[]call{blockNumber(900), blockNumber(100), blockNumber(901)}, 100},
		"the second is far higher":     {[]call{blockNumber(900), blockNumber(90_000)}, 100},
		"the second is far lower":      {[]call{blockNumber(90_000), blockNumber(900)}, 100},
	} {
		alone(t, plain, name, func(n *node) {
			n.fetch(blockNumber(100))
			n.fetch(row.calls...)
			n.expectHead(row.head)
		})
	}
}

func TestResultAtLatestEndsWithAnySignOfANewBlock(t *testing.T) {
	falseHead := []call{blockNumber(2000), receipt(orphan(2050))}
	for name, row := range map[string]struct {
		before []call
		then   call
		want   string
	}{
		"a filter returns a new hash":           {[]call{latestBlock(at(2000))}, blockFilter(at(2001)), replaced},
		"a filter returns the head":             {[]call{latestBlock(at(2000))}, blockFilter(at(2000)), latestTTL},
		"an old receipt":                        {[]call{blockNumber(2000)}, receipt(at(1990)), latestTTL},
		"the first block of the chain":          {[]call{blockNumber(2000)}, blockByNumber(at(1)), latestTTL},
		"the chain grows below a false head":    {falseHead, receipt(at(2001)), ended},
		"an old receipt below a false head":     {falseHead, receipt(at(1999)), latestTTL},
		"a backend is between the last 2 heads": {[]call{blockNumber(2000), blockNumber(2005)}, blockNumber(2003), latestTTL},
	} {
		alone(t, plain, name, func(n *node) {
			n.fetch(row.before...)
			e := n.fetch(gasPrice)
			n.fetch(row.then)
			n.expect(e, row.want)
		})
	}
	for name, then := range map[string]call{
		"a receipt of a block that polls have skipped": receipt(at(2002)),
		"a filter returns a block that polls know":     blockFilter(at(2002)),
	} {
		alone(t, evm, name, func(n *node) {
			n.poll()
			n.pollAfter(36*sec, 3)
			e := n.fetch(gasPrice)
			n.fetch(then)
			n.expect(e, latestTTL)
		})
	}
}

func TestResponsesRevealAReorg(t *testing.T) {
	for name, row := range map[string]struct {
		then []call
		want string
	}{
		"a receipt with another hash":       {[]call{receipt(orphan(2000))}, replaced},
		"a head with another parent":        {[]call{latestBlock(orphan(2001))}, replaced},
		"a removed log":                     {[]call{removedLog}, replaced},
		"after a block number":              {[]call{blockNumber(2000), receipt(orphan(2000))}, replaced},
		"during a backfill of older blocks": {[]call{blockByNumber(at(2000 - 128)), receipt(orphan(2000))}, replaced},
		"an uncle by its hash is no reorg":  {[]call{blockByHash(orphan(2000))}, latestTTL},
	} {
		alone(t, plain, name, func(n *node) {
			deep := n.fetch(blockNumber(2000), balanceAt(100))
			recent, state := n.fetch(receipt(at(2000))), n.fetch(balanceAt(2000))
			n.fetch(row.then...)
			n.expect(recent, row.want)
			n.expect(state, row.want)
			n.expect(deep, cacheTTL)
		})
	}
	alone(t, evm, "a receipt returns when a poll confirms its block", func(n *node) {
		n.poll()
		e := n.fetch(receipt(at(2000)))
		n.fetch(removedLog)
		n.expect(e, replaced)
		n.pollAfter(sec, 0)
		n.expect(e, "3s")
	})
	alone(t, evm, "a receipt of the new branch is served before the next poll", func(n *node) {
		n.poll()
		n.reorg(2000)
		n.expect(n.fetch(receipt(n.newest())), latestTTL)
	})
	alone(t, evm, "a wrong hash below the finalized block costs no final result", func(n *node) {
		final := n.fetch(receipt(at(1968)))
		n.poll()
		n.fetch(receipt(orphan(1960)))
		n.expect(n.fetch(receipt(at(1960))), forever)
		n.expect(final, forever)
	})
}

func TestRoundTrip(t *testing.T) {
	alone(t, plain, "it is the shortest time, and follows an upstream that slows down", func(n *node) {
		took := func(d time.Duration) time.Duration {
			receive := n.send(gasPrice)
			n.wait(d)
			receive()
			return time.Duration(n.View().RoundTrip).Round(ms)
		}
		n.Observe(n.now(), n.View(), "main", gasPrice.Subject, placed(at(2000))) // A WebSocket has pushed it.
		equal(n, "after a pushed message", n.View().RoundTrip, 0)
		equal(n, "after the first response", took(20*ms), 20*ms)
		equal(n, "after a slow response", took(300*ms), 20*ms)
		n.wait(10 * time.Minute)
		equal(n, "much later", took(300*ms), 300*ms)
	})
}

func TestChainsOfANode(t *testing.T) {
	const others = 300
	for name, arePolled := range map[string]bool{"callers invent paths": false, "all paths are polled": true} {
		alone(t, evm, name, func(n *node) {
			use := func(i int) *chain.Chain { return n.set.Use(n.now(), uint64(100+i), []byte(target), evm) }
			n.poll()
			for i := range others {
				c := use(i)
				c.Observe(n.now(), c.View(), "main", gasPrice.Subject, placed(at(2000)))
				if arePolled {
					c.Poll(n.now, n.serve)
				}
			}
			for i := others - 255; i < others; i++ {
				equal(n, "the head of a path that was used lately", use(i).Stats().Head, 2000)
			}
			n.configure(evm)
			equal(n, "the oldest path, which was polled, is kept", n.Stats().Head == 2000, !arePolled)
		})
	}
	alone(t, evm, "a purge drops the head of the selected provider", func(n *node) {
		n.poll()
		n.set.Forget(n.now(), func(provider, _ string) bool { return provider == "other" })
		n.expectHead(2000)
		n.set.Forget(n.now(), func(provider, path string) bool { return provider == "p" && path == target })
		n.expectHead(0)
	})
}
