package chain_test

import (
	"testing"

	"apiproxy.internal/shared/wire"
)

// spareServes is another node's news of a takeover.
var spareServes = wire.ChainNews{Term: wire.Term{Began: 1, Serving: "spare", Former: "main", Reason: "failed"}}

func TestResultsOfAnUpstreamThatMayBeBehind(t *testing.T) {
	lags, level := []call{blockNumber(1990)}, []call{fromSpare(blockNumber(2000))}
	for name, row := range map[string]struct {
		before []call
		call   call
		want   string
	}{
		"lagging: gas price":               {lags, gasPrice, notCached},
		"lagging: balance by number":       {lags, balanceAt(1980), notCached},
		"lagging: logs":                    {lags, logs(1980, at(1980)), notCached},
		"lagging: null receipt":            {lags, nullReceipt, notCached},
		"lagging: receipt":                 {lags, receipt(at(1980)), latestTTL},
		"caught up":                        {[]call{blockNumber(1990), blockNumber(2000)}, gasPrice, latestTTL},
		"an old receipt is no sign of lag": {[]call{receipt(at(1990))}, gasPrice, latestTTL},
		"guest: gas price":                 {level, fromSpare(gasPrice), notCached},
		"guest: null receipt":              {level, fromSpare(nullReceipt), notCached},
		"guest: revert by hash":            {nil, fromSpare(revert), latestTTL},
		"guest: old logs":                  {level, fromSpare(logs(100, noEntries)), cacheTTL},
		"guest: recent logs":               {level, fromSpare(logs(1990, noEntries)), latestTTL},
		"guest: old balance":               {nil, fromSpare(balanceAt(100)), cacheTTL},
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
	alone(t, plainSpare, "nor need a spare that serves", func(n *node) {
		n.fetch(blockNumber(2000))
		n.hear(spareServes)
		n.expect(n.fetch(fromSpare(gasPrice)), latestTTL)
	})
	alone(t, plainSpare, "a guest takes over before its response", func(n *node) {
		n.fetch(blockNumber(2000))
		receive := n.send(fromSpare(gasPrice))
		n.hear(spareServes)
		n.expect(receive(), notCached)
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
