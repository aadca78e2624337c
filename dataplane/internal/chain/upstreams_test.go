package chain_test

import (
	"testing"
	"time"

	"apiproxy.internal/dataplane/internal/chain"
	"apiproxy.internal/dataplane/internal/codec/jsonrpc"
	"apiproxy.internal/shared/wire"
)

func TestResultsOfAnUpstreamThatMayBeBehind(t *testing.T) {
	lags := []call{blockNumber(1990)}
	for name, row := range map[string]struct {
		before []call
		call   call
		want   string
	}{
		"lagging: gas price":                {lags, gasPrice, notCached},
		"lagging: balance by number":        {lags, balanceAt(1980), notCached},
		"lagging: logs":                     {lags, logs(1980, at(1980)), notCached},
		"lagging: null receipt":             {lags, nullReceipt, notCached},
		"lagging: receipt":                  {lags, receipt(at(1980)), latestTTL},
		"caught up":                         {[]call{blockNumber(1990), blockNumber(2000)}, gasPrice, latestTTL},
		"an old receipt is no sign of lag":  {[]call{receipt(at(1990))}, gasPrice, latestTTL},
		"unknown spare: gas price":          {nil, fromSpare(gasPrice), notCached},
		"unknown spare: null receipt":       {nil, fromSpare(nullReceipt), notCached},
		"unknown spare: revert by hash":     {nil, fromSpare(revert), latestTTL},
		"unknown spare: old logs":           {nil, fromSpare(logs(100, noEntries)), notCached},
		"unknown spare: recent logs":        {nil, fromSpare(logs(1990, noEntries)), latestTTL},
		"unknown spare: old balance":        {nil, fromSpare(balanceAt(100)), cacheTTL},
		"spare at the head: a null receipt": {[]call{fromSpare(blockNumber(2000))}, fromSpare(nullReceipt), latestTTL},
	} {
		alone(t, withSpare, name, func(n *node) {
			n.poll()
			n.fetch(row.before...)
			n.expect(n.fetch(row.call), row.want)
		})
	}
	alone(t, plainSpare, "the first upstream need not name a block", func(n *node) {
		n.expect(n.fetch(fromSpare(blockNumber(2000)), gasPrice), latestTTL)
	})
	alone(t, plainSpare, "nor need a spare, once no upstream does", func(n *node) {
		n.fetch(blockNumber(2000))
		n.wait(6 * sec)
		n.expect(n.fetch(fromSpare(gasPrice)), latestTTL)
	})
	alone(t, plain, "a slow response is no sign of lag", func(n *node) {
		receive := n.send(blockNumber(2000))
		n.fetch(blockNumber(2001))
		receive()
		n.expect(n.fetch(gasPrice), latestTTL)
	})
	alone(t, evm, "a poll shows the lag", func(n *node) {
		n.fetch(blockNumber(2001))
		n.poll()
		n.expect(n.fetch(gasPrice), notCached)
	})
}

// The first upstream has failed at block 2000, and the head has fallen to that of the spare, 1990.
func TestFailoverToASpareThatIsBehind(t *testing.T) {
	for name, row := range map[string]struct {
		then    func(*node)
		highest uint64
	}{
		"callers have seen the former head":    {func(*node) {}, 2000},
		"the spare falls further":              {func(n *node) { n.wait(6 * sec); n.fetch(fromSpare(blockNumber(1980))) }, 2000},
		"the first upstream returns a receipt": {func(n *node) { n.fetch(receipt(at(1980))) }, 2000},
		"another node fails to get its head":   {func(n *node) { n.hear(wire.ChainNews{Upstream: "main"}) }, 2000},
		"the first upstream lacks it too":      {func(n *node) { n.fetch(blockNumber(1990)) }, 1990},
		"another node learns that":             {func(n *node) { n.hear(wire.ChainNews{Upstream: "main", Height: 1990}) }, 1990},
		"nobody repeats it for two minutes":    {func(n *node) { n.wait(2 * time.Minute) }, 1990},
	} {
		alone(t, withSpare, name, func(n *node) {
			n.fetch(blockNumber(2000))
			n.wait(6 * sec)
			n.expect(n.fetch(fromSpare(latestBlock(at(1990)))), notCached)
			n.expectHead(1990)
			row.then(n)
			equal(n, "the block that a spare must have", n.HighestHead(n.now()), row.highest)
		})
	}
	isCovered := func(n *node) bool {
		return n.Covers(n.now(), "spare", jsonrpc.Subject{About: jsonrpc.Newest}, jsonrpc.Evidence{}, true)
	}
	alone(t, withSpare, "polls keep showing the lag", func(n *node) {
		n.fetch(blockNumber(2000))
		n.height, n.polledUpstream = 1990, "spare"
		n.pollAfter(6*sec, 0)
		n.pollAfter(6*sec, 0)
		equal(n, "the spare is current", isCovered(n), false)
	})
	alone(t, withSpare, "the status names it for a minute after a read has waited in vain", func(n *node) {
		n.fetch(blockNumber(2000))
		n.fetch(fromSpare(blockNumber(1990)))
		equalNames(n, "spares that nobody needs", n.set.SparesBehind(n.now(), "p"))
		n.NoteBehind(n.now(), "spare")
		equalNames(n, "spares", n.set.SparesBehind(n.now(), "p"), "spare")
		equalNames(n, "spares of another provider", n.set.SparesBehind(n.now(), "other"))
		n.wait(time.Minute)
		equalNames(n, "spares a minute later", n.set.SparesBehind(n.now(), "p"))
	})
}

func TestBlockThatCallersHaveFromOtherUpstreams(t *testing.T) {
	namedElsewhere := func(n *node, name string) uint64 { return n.NamedElsewhere(n.now(), name) }
	alone(t, withSpare, "a spare's height binds the first upstream for a minute", func(n *node) {
		n.fetch(fromSpare(blockNumber(2000)), blockNumber(2005))
		equal(n, "for the first upstream", namedElsewhere(n, "main"), 2000)
		n.wait(time.Minute)
		equal(n, "for the first upstream, later", namedElsewhere(n, "main"), 0)
		equal(n, "for the spare, later", namedElsewhere(n, "spare"), 2005)
	})
	together(t, withSpare, "nodes share the heights", func(a, b *node) {
		a.fetch(fromSpare(blockNumber(2000)))
		a.report()
		equal(b, "for the first upstream", namedElsewhere(b, "main"), 2000)
	})
	together(t, withSpare, "but not those of an upstream that was removed", func(a, b *node) {
		b.configure(changed(withSpare, func(s *chain.Settings) { s.Upstreams = []string{"main", "other"} }))
		a.fetch(fromSpare(blockNumber(2000)))
		a.report()
		equal(b, "for the first upstream", namedElsewhere(b, "main"), 0)
	})
}

func TestHeadOfASpareIsRequestedBeforeAFailover(t *testing.T) {
	// hasBlock is a request that needs a block from the spare.
	hasBlock := func(n *node, number uint64) bool {
		if done, _ := n.CheckBlock(n.now, n.wait, n.serve, "spare", number); done != nil {
			<-done
		}
		return n.HasBlock("spare", number)
	}
	// The spare is at 2000 for the first request, and at 2005 for the second.
	for name, row := range map[string]struct {
		first, second uint64
		pause         time.Duration
		hasBlock      bool
		requests      int
	}{
		"a block that it has named":          {2000, 2000, 2 * sec, true, 1},
		"a newer block":                      {2000, 2001, 0, true, 2},
		"a block that it has just lacked":    {2003, 2003, 0, false, 1},
		"the same a second later":            {2003, 2003, sec, true, 2},
		"a lower block than it has lacked":   {2003, 2002, 0, true, 2},
		"a higher block than it has reached": {2000, 2006, 0, false, 2},
	} {
		alone(t, withSpare, name, func(n *node) {
			hasBlock(n, row.first)
			n.height = 2005
			n.wait(row.pause)
			equal(n, "the spare has the block", hasBlock(n, row.second), row.hasBlock)
			equal(n, "requests", len(n.requests), row.requests)
		})
	}
	alone(t, withSpare, "requests share a check that is slow", func(n *node) {
		release := make(chan struct{})
		check := func() <-chan struct{} {
			done, _ := n.CheckBlock(n.now, func(time.Duration) { <-release }, n.serve, "spare", 2000)
			return done
		}
		first := check()
		n.wait(2 * sec)
		second := check()
		close(release)
		<-first
		<-second
		n.expectRequests("head@spare")
	})
	alone(t, withSpare, "a failed check does not show a lag", func(n *node) {
		n.isDown = true
		equal(n, "the spare has the block", hasBlock(n, 2000), false)
		equal(n, "it has reported a head", n.HasReportedHead("spare"), false)
	})
}

// The head is 2000. The hedge went to a spare that has named the given head, if any.
func TestWhichResponsesWinAHedge(t *testing.T) {
	const result, null = true, false
	preconfirmed := newCall(jsonrpc.Subject{About: jsonrpc.Mined}, jsonrpc.Evidence{Provisional: true})
	for name, row := range map[string]struct {
		spareHead  uint64
		pause      time.Duration
		call       call
		conclusive bool
		wins       bool
	}{
		"a balance by number":                 {0, 0, balanceAt(1990), result, true},
		"null for a block":                    {0, 0, balanceAt(1990), null, false},
		"logs that reach their last block":    {0, 0, logs(1990, at(1990)), result, true},
		"empty logs of an unknown spare":      {0, 0, logs(1990, noEntries), result, false},
		"empty logs of a spare at the head":   {2000, 0, logs(1990, noEntries), result, true},
		"empty logs of a lagging spare":       {1995, 0, logs(1990, noEntries), result, false},
		"a receipt":                           {0, 0, receipt(at(1990)), result, true},
		"a preconfirmed receipt":              {0, 0, preconfirmed, result, false},
		"a null receipt of an unknown spare":  {0, 0, nullReceipt, null, false},
		"a null receipt of a spare at head":   {2000, 0, nullReceipt, null, true},
		"a balance by hash":                   {0, 0, balanceByHash(at(1990)), result, true},
		"logs by hash":                        {0, 0, logsByHash(at(1990), at(1990)), result, true},
		"empty logs by hash":                  {0, 0, logsByHash(at(1990), noEntries), result, false},
		"the current block number":            {0, 0, blockNumber(2000), result, true},
		"an older block number":               {2000, 0, blockNumber(1999), result, false},
		"a filter's log of an old block":      {2000, 0, newCall(gasPrice.Subject, placed(at(1990))), result, true},
		"null for the latest block":           {2000, 0, blockNumber(0), null, true},
		"a balance of a spare at the head":    {2000, 0, balance, result, true},
		"the same, long after it named that":  {2000, 6 * sec, balance, result, false},
		"a balance of a spare that is behind": {1995, 0, balance, result, false},
	} {
		alone(t, withSpare, name, func(n *node) {
			n.fetch(blockNumber(2000), fromSpare(blockNumber(row.spareHead)))
			n.wait(row.pause)
			equal(n, "wins", n.Covers(n.now(), "spare", row.call.Subject, row.call.Evidence, row.conclusive), row.wins)
		})
	}
	for name, calls := range map[string][]call{
		"a balance of a spare that a block has overtaken": {fromSpare(blockNumber(2000)), blockNumber(2001)},
		"a balance of a spare with a lagging backend":     {fromSpare(blockNumber(2000)), fromSpare(blockNumber(1995))},
	} {
		alone(t, withSpare, name, func(n *node) {
			n.fetch(calls...)
			equal(n, "wins", n.Covers(n.now(), "spare", balance.Subject, balance.Evidence, result), false)
		})
	}
}
