package chain_test

import (
	"testing"

	"apiproxy.internal/dataplane/internal/chain"
)

// watchHeads is a request that has the upstreams' heads checked if that is due.
func (n *node) watchHeads(mayHit bool) {
	if n.HeadsDue(n.now(), mayHit) {
		n.CheckHeads(n.now, n.serve)
	}
}

func TestHeadIsWatchedUnderTrafficThatNamesNoBlock(t *testing.T) {
	for name, row := range map[string]struct {
		settings chain.Settings
		mayHit   bool
		requests []string
	}{
		"only at the first upstream": {withSpare, false, []string{"head@main"}},
		"not for hits":               {withSpare, true, nil},
		"not without a spare":        {evm, false, nil},
		"not without evm":            {plainSpare, false, nil},
	} {
		alone(t, row.settings, name, func(n *node) {
			n.attempt("main")
			n.requests = nil
			n.traffic(sec, 40*sec, func(int) { n.watchHeads(row.mayHit) })
			n.expectRequests(row.requests...)
		})
	}
}

// The chain makes a block every 2 s, but the first upstream stops at 2010.
func TestReadsLeaveAStalledUpstream(t *testing.T) {
	for name, row := range map[string]struct {
		ids   map[string]chain.Response
		ahead []string
	}{
		"for a spare that is ahead":        {nil, []string{"spare"}},
		"not for a spare on another chain": {map[string]chain.Response{"id@spare": polygon}, nil},
		"not without chain ids":            {map[string]chain.Response{"id@main": rpcError, "id@spare": rpcError}, nil},
	} {
		alone(t, withSpare, name, func(n *node) {
			n.override = row.ids
			n.attempt("main")
			n.blockTime = 2 * sec
			n.override = map[string]chain.Response{"head@main": quantity(2010)}
			n.traffic(sec, 100*sec, func(int) {
				n.fetch(blockNumber(min(n.newest().number, 2010)))
				n.watchHeads(true)
			})
			equalNames(n, "stalled", n.set.Stalled(n.now(), "p"), "main")
			equalNames(n, "stalled at another provider", n.set.Stalled(n.now(), "other"))
			equalNames(n, "upstreams for reads", n.Ahead(), row.ahead...)
		})
	}
}
