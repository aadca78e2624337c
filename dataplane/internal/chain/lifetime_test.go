package chain_test

import (
	"testing"
	"time"

	"apiproxy.internal/dataplane/internal/codec/jsonrpc"
	"apiproxy.internal/shared/wire"
)

// at is a block of the chain before any reorg.
var at = newProvider().block

func incomplete(c call) call {
	c.Incomplete = true
	return c
}

func repeated(c call) call {
	c.Repeated = true
	return c
}

func TestLifetimesWithoutPolls(t *testing.T) {
	for name, row := range map[string]struct {
		call call
		want string
	}{
		"gas price":                     {gasPrice, latestTTL},
		"recent receipt":                {receipt(at(1990)), latestTTL},
		"balance within reach of reorg": {balanceAt(1950), latestTTL},
		"old receipt":                   {receipt(at(100)), cacheTTL},
		"old balance":                   {balanceAt(100), cacheTTL},
		"balance by block hash":         {balanceByHash(at(2000)), cacheTTL},
		"logs by block hash":            {logsByHash(at(2000), at(2000)), cacheTTL},
		"no logs by block hash":         {logsByHash(at(2000), noEntries), latestTTL},
		"no logs up to the head":        {logs(2000, noEntries), latestTTL},
		"logs beyond the head":          {logs(2005, at(1999)), notCached},
		"balance in a block just mined": {balanceAt(2001), latestTTL},
		"pending block":                 {newCall(jsonrpc.Subject{About: jsonrpc.Pending}, whole(at(2001))), notCached},
		"preconfirmed receipt":          {newCall(jsonrpc.Subject{About: jsonrpc.Mined}, jsonrpc.Evidence{Provisional: true}), notCached},
		"log above the requested range": {logs(1990, at(1995)), notCached},
	} {
		alone(t, plain, name, func(n *node) { n.expect(n.fetch(blockNumber(2000), row.call), row.want) })
	}
	alone(t, plain, "logs beyond a head that is out of date", func(n *node) {
		n.fetch(blockNumber(2000))
		n.wait(6 * sec)
		n.expect(n.fetch(logs(2005, noEntries)), latestTTL)
	})
	alone(t, plain, "old block while a backend is that far behind", func(n *node) {
		n.expect(n.fetch(blockNumber(2000), blockNumber(1900), blockByNumber(at(1890))), latestTTL)
	})
	alone(t, plain, "old block by a head that proves too high", func(n *node) {
		e := n.fetch(blockNumber(2100), blockByNumber(at(1990)))
		n.expect(e, cacheTTL)
		n.wait(6 * sec)
		n.fetch(blockNumber(2000))
		n.expect(e, latestTTL)
	})
}

// A second poll finds the same head after one second, so a result that polls confirm lives for 3 s.
func TestLifetimesWithPolls(t *testing.T) {
	const whileConfirmed = "3s"
	for name, row := range map[string]struct {
		call call
		want string
	}{
		"balance":                            {balance, whileConfirmed},
		"block number":                       {blockNumber(2000), whileConfirmed},
		"null receipt":                       {nullReceipt, whileConfirmed},
		"reverted call":                      {revert, whileConfirmed},
		"gas price":                          {gasPrice, latestTTL},
		"recent receipt":                     {receipt(at(1999)), whileConfirmed},
		"balance by a recent hash":           {balanceByHash(at(1999)), whileConfirmed},
		"balance by an unknown hash":         {balanceByHash(orphan(1999)), latestTTL},
		"balance by a recent number":         {balanceAt(1999), latestTTL},
		"no logs by a recent hash":           {logsByHash(at(1999), noEntries), latestTTL},
		"final receipt":                      {receipt(at(100)), forever},
		"final block by hash":                {blockByHash(at(100)), forever},
		"orphan at the finalized number":     {blockByHash(orphan(1968)), replaced},
		"final balance":                      {balanceAt(100), forever},
		"balance at genesis":                 {balanceAt(0), forever},
		"final logs":                         {logs(100, at(100)), forever},
		"final logs that end early":          {logs(100, at(90)), cacheTTL},
		"no logs at genesis":                 {logs(0, noEntries), cacheTTL},
		"final receipt with a null member":   {incomplete(receipt(at(100))), cacheTTL},
		"final receipt from a spare":         {fromSpare(receipt(at(100))), cacheTTL},
		"empty final logs for a second time": {repeated(logs(100, noEntries)), forever},
		"spare's receipt for a second time":  {repeated(fromSpare(receipt(at(100)))), cacheTTL},
	} {
		alone(t, withSpare, name, func(n *node) {
			n.poll()
			e := n.fetch(row.call)
			n.pollAfter(sec, 0)
			n.expect(e, row.want)
		})
	}
}

// A batch that may name a new block sends along the calls whose results depend on the head.
func TestNextBlockEndsExactlyTheResultsThatDependOnTheHead(t *testing.T) {
	for name, row := range map[string]struct {
		call call
		want string
	}{
		"gas price":      {gasPrice, replaced},
		"balance":        {balance, replaced},
		"block number":   {blockNumber(2000), replaced},
		"null receipt":   {nullReceipt, replaced},
		"recent receipt": {receipt(at(2000)), latestTTL},
		"final receipt":  {receipt(at(100)), forever},
	} {
		alone(t, evm, name, func(n *node) {
			n.poll()
			e := n.fetch(row.call)
			n.pollAfter(0, 1)
			n.expect(e, row.want)
			equal(n, "depends on the head", e.stamp.DependsOnHead(), row.want == replaced)
		})
	}
}

func TestResultsFromBeforeTheFirstPoll(t *testing.T) {
	for name, row := range map[string]struct {
		call  call
		pause time.Duration
		want  string
	}{
		"an old receipt is not paid twice":        {receipt(at(100)), 0, forever},
		"nor is one in the finalized block":       {receipt(at(1968)), 10 * sec, forever},
		"a receipt may have been replaced since":  {receipt(at(100)), 10 * sec, latestTTL},
		"a block that is barely final may be new": {balanceAt(1960), 0, latestTTL},
		"an unknown hash may be that of any":      {balanceByHash(at(100)), 0, latestTTL},
		"the block number stays true":             {blockNumber(2000), sec, "3s"},
	} {
		alone(t, evm, name, func(n *node) {
			e := n.fetch(row.call)
			n.pollAfter(row.pause, 0)
			n.expect(e, row.want)
		})
	}
	alone(t, evm, "the gas price may be of another block with that number", func(n *node) {
		e := n.fetch(blockNumber(2000), gasPrice)
		n.poll()
		n.expect(e, ended)
	})
	alone(t, evm, "the block number ends if the poll finds a newer block", func(n *node) {
		e := n.fetch(blockNumber(2000))
		n.pollAfter(sec, 1)
		n.expect(e, replaced)
	})
	alone(t, evm, "nothing is final without a poll", func(n *node) { n.expect(n.fetch(balanceAt(0)), latestTTL) })
	alone(t, evm, "depth alone does not protect a result from a reorg", func(n *node) {
		e := n.fetch(blockNumber(2000), balanceAt(1900))
		n.fetch(removedLog)
		n.expect(e, replaced)
	})
}

func TestResponseThatIsOvertaken(t *testing.T) {
	newBlock := func(n *node) { n.fetch(blockNumber(2001)) }
	reorg := func(n *node) { n.fetch(removedLog) }
	unread := func(n *node) { n.Unread(n.now()) }
	for name, row := range map[string]struct {
		call      call
		meanwhile func(*node)
		want      string
	}{
		"gas price, by a block":              {gasPrice, newBlock, notCached},
		"gas price, by an unread response":   {gasPrice, unread, notCached},
		"balance, by a block":                {balance, newBlock, notCached},
		"balance, by a reorg":                {balance, reorg, notCached},
		"null receipt, by a block":           {nullReceipt, newBlock, notCached},
		"null receipt, by its transaction":   {nullReceipt, func(n *node) { n.Mined(transaction) }, notCached},
		"balance by number, by a reorg":      {balanceAt(1999), reorg, notCached},
		"balance by a new hash, by a reorg":  {balanceByHash(at(2001)), reorg, notCached},
		"receipt, by a reorg":                {receipt(at(1999)), reorg, latestTTL},
		"balance by number, by a poll's gap": {balanceAt(1999), func(n *node) { n.pollAfter(0, 10) }, notCached},
		"final balance, by a reset":          {balanceAt(100), func(n *node) { n.restart(2010); n.poll() }, notCached},
		"slow logs beyond the head":          {logs(2005, noEntries), func(n *node) { newBlock(n); n.wait(6 * sec) }, notCached},
	} {
		alone(t, evm, name, func(n *node) {
			n.poll()
			receive := n.send(row.call)
			row.meanwhile(n)
			n.expect(receive(), row.want)
		})
	}
}

func TestOperatorChangesTheSettingChain(t *testing.T) {
	alone(t, evm, "without evm, polls vouch for nothing", func(n *node) {
		old, barelyFinal := n.fetch(receipt(at(100))), n.fetch(receipt(at(1968)))
		n.poll()
		final, recent, pinned := n.fetch(receipt(at(100))), n.fetch(receipt(at(2000))), n.fetch(balance)
		n.pollAfter(sec, 0)
		n.configure(plain)
		for _, e := range []entry{old, barelyFinal, final, recent} {
			n.expect(e, latestTTL)
		}
		n.expect(pinned, "0s")
		n.expectPinned(false)
		n.expect(n.fetch(receipt(at(100))), cacheTTL)
	})
	alone(t, evm, "without evm, running polls stop", func(n *node) {
		n.repeat(nullReceipt, sec, 5*sec)
		n.configure(plain)
		equal(n, "polls", n.run(5*sec), 0)
	})
	alone(t, plain, "with evm, depth counts no more", func(n *node) {
		e := n.fetch(blockNumber(2000), balanceAt(100))
		n.configure(evm)
		n.expect(e, latestTTL)
	})
}

func TestResultFromTheSharedCache(t *testing.T) {
	adopt := func(n *node, e entry) { n.Adopt(n.now(), e.stamp, e.stored) }
	together(t, evm, "a new node trusts a final result", func(a, b *node) {
		a.poll()
		b.expect(a.fetch(receipt(at(100))), forever)
	})
	together(t, plain, "a new node trusts a deep result", func(a, b *node) {
		b.expect(a.fetch(blockNumber(2000), receipt(at(100))), cacheTTL)
	})
	together(t, evm, "results of another branch are not served", func(a, b *node) {
		b.poll()
		b.expect(a.fetch(receipt(orphan(1999))), replaced)
		b.expect(a.fetch(latestBlock(orphan(2000))), replaced)
	})
	together(t, plain, "a new block raises the head", func(a, b *node) {
		older := b.fetch(blockNumber(2000), gasPrice)
		adopt(b, a.fetch(receipt(at(2001))))
		b.expect(older, replaced)
	})
	together(t, plain, "the head's hash is learned", func(a, b *node) {
		b.fetch(blockNumber(2000))
		e := a.fetch(latestBlock(at(2000)))
		adopt(b, e)
		b.expect(e, latestTTL)
	})
	together(t, plain, "another hash does not replace the head", func(a, b *node) {
		own := b.fetch(latestBlock(at(2000)))
		adopt(b, a.fetch(latestBlock(orphan(2000))))
		b.expect(own, latestTTL)
	})
	together(t, plain, "an old block does not lower the head", func(a, b *node) {
		b.fetch(blockNumber(2000))
		b.wait(2 * time.Minute)
		adopt(b, a.fetch(receipt(at(1990))))
		b.expectHead(2000)
	})
	together(t, plain, "a false head is not kept alive", func(a, b *node) {
		b.fetch(blockNumber(2050))
		b.wait(4 * sec)
		adopt(b, a.fetch(blockNumber(2050)))
		b.wait(2 * sec)
		b.fetch(blockNumber(2000))
		b.expectHead(2000)
	})
	together(t, plain, "a number that a caller has chosen is no head", func(a, b *node) {
		adopt(b, a.fetch(balanceAt(9999)))
		b.expectHead(0)
	})
	together(t, plain, "an expired result names no head", func(a, b *node) {
		e := a.fetch(blockNumber(2000))
		b.wait(3 * sec)
		adopt(b, e)
		b.expectHead(0)
	})
	together(t, plain, "a result from before a reorg names no head", func(a, b *node) {
		e := a.fetch(blockNumber(2000))
		b.fetch(removedLog)
		adopt(b, e)
		b.expectHead(0)
	})
}

func TestPinning(t *testing.T) {
	type poll struct {
		after  time.Duration
		blocks uint64
	}
	const interval = 1600 * ms
	for name, row := range map[string]struct {
		polls  []poll
		pinned bool
	}{
		"the head stands still":           {[]poll{{interval, 0}, {interval, 0}, {interval, 0}}, true},
		"each poll finds a block":         {[]poll{{interval, 1}, {interval, 1}, {interval, 1}}, false},
		"each rare poll finds a block":    {[]poll{{12 * sec, 1}, {12 * sec, 1}, {12 * sec, 1}}, true},
		"several blocks in one interval":  {[]poll{{interval, 3}}, false},
		"several blocks after a pause":    {[]poll{{36 * sec, 3}}, true},
		"a fast chain slows down":         {[]poll{{interval, 3}, {interval, 0}}, true},
		"a fast chain is polled too soon": {[]poll{{interval, 3}, {100 * ms, 0}}, false},
	} {
		alone(t, evm, name, func(n *node) {
			n.poll()
			for _, p := range row.polls {
				n.pollAfter(p.after, p.blocks)
			}
			n.expectPinned(row.pinned)
		})
	}
	alone(t, evm, "a reorg of all known blocks is no sign of a fast chain", func(n *node) {
		n.height, n.finalLag = 100, 0
		n.poll()
		n.reorg(99)
		n.fetch(receipt(n.block(99)))
		n.pollAfter(interval, 0)
		n.expectPinned(true)
	})
	alone(t, evm, "a caller has seen a newer block than the poll", func(n *node) {
		n.poll()
		n.fetch(blockNumber(2001))
		n.expectPinned(false)
		n.expect(n.fetch(nullReceipt), replaced)
	})
	alone(t, evm, "a pinned result returns when a poll finds the same head", func(n *node) {
		n.poll()
		e := n.fetch(balance)
		n.Unread(n.now())
		n.expect(e, "0s")
		n.pollAfter(sec, 0)
		n.expect(e, "3s")
	})
	alone(t, evm, "pinned calls that fail together pause pinning until the next poll", func(n *node) {
		n.poll()
		for range 10 {
			n.PausePinning(n.now())
		}
		n.expectPinned(false)
		n.pollAfter(interval, 0)
		n.expectPinned(true)
	})
	alone(t, evm, "an upstream that refuses hashes is tried ever more rarely", func(n *node) {
		failures := 0
		for range 100 {
			n.pollAfter(interval, 0)
			if n.View().Pin != "" {
				n.PausePinning(n.now())
				failures++
			}
		}
		between(n, "calls that were paid twice", failures, 6, 9)
	})
}

func TestKnownBlocksAreBounded(t *testing.T) {
	alone(t, evm, "a receipt is requested again after 8,192 blocks", func(n *node) {
		n.poll()
		e := n.fetch(receipt(at(2000)))
		pollUpTo := func(head uint64) {
			for ; n.height < head; n.height += wire.MaxLineage - 1 {
				news := wire.ChainNews{Final: n.height, Tagged: true}
				for i := range uint64(wire.MaxLineage) {
					news.Lineage = append(news.Lineage, at(n.height+i).id())
				}
				n.hear(news)
			}
		}
		pollUpTo(10_000)
		n.expect(e, forever)
		pollUpTo(10_300)
		n.expect(e, latestTTL)
	})
}
