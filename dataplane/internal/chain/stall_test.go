package chain_test

import (
	"testing"

	"apiproxy.internal/dataplane/internal/chain"
	"apiproxy.internal/dataplane/internal/chain/serving"
)

// review is a request that misses the cache. It gets the reports that are due from source.
func (n *node) review(source chain.Source) {
	for due := n.Review(n.now(), n.settings.Upstreams); len(due) > 0; due = due[1:] {
		name := due[0].Upstream
		due = append(due, n.NoteReport(n.now(), name, n.RequestReport(n.now, source, name), false)...)
	}
}

func TestHeadIsWatchedUnderTrafficThatNamesNoBlock(t *testing.T) {
	for name, row := range map[string]struct {
		settings chain.Settings
		asked    []string
	}{
		"at the tenth request and 30 s later": {withSpare, []string{"main", "main"}},
		"not without a spare":                 {evm, nil},
	} {
		alone(t, row.settings, name, func(n *node) {
			n.blockTime = 2 * sec
			var asked []string
			source := func(r chain.Request) chain.Response {
				asked = append(asked, r.Upstream)
				return n.serve(r)
			}
			n.traffic(sec, 50*sec, func(int) { n.review(source) })
			equalNames(n, "upstreams that were asked", asked, row.asked...)
		})
	}
}

// The chain makes a block every 2 s, but the first upstream stops at 2010.
func TestReadsLeaveAStalledUpstream(t *testing.T) {
	for name, row := range map[string]struct {
		ids     map[string]chain.Response
		serving string
	}{
		"for a spare that is ahead":        {nil, "spare"},
		"not for a spare on another chain": {map[string]chain.Response{"id@spare": polygon}, "main"},
	} {
		alone(t, withSpare, name, func(n *node) {
			n.override = row.ids
			n.attempt("main")
			n.blockTime = 2 * sec
			source := func(r chain.Request) chain.Response {
				response := n.serve(r)
				if r.Upstream == "main" {
					response.Result = header(n.block(min(n.newest().number, 2010))).Result
				}
				return response
			}
			n.traffic(sec, 90*sec, func(int) {
				n.fetch(blockNumber(min(n.newest().number, 2010)))
				n.review(source)
			})
			equalNames(n, "stalled", n.set.Stalled(n.now(), "p"), "main")
			equalNames(n, "stalled at another provider", n.set.Stalled(n.now(), "other"))
			equal(n, "the serving upstream", n.Serving(), row.serving)
		})
	}
}

func TestStatusNamesASpareThatAReadHasWaitedFor(t *testing.T) {
	alone(t, withSpare, "for a minute", func(n *node) {
		n.NoteReport(n.now(), "spare", n.RequestReport(n.now, n.serve, "spare"), false)
		equalNames(n, "spares that nobody needs", n.set.SparesBehind(n.now(), "p"))
		n.WithOrder(n.now(), func(s *serving.State) { s.NoteTimeout(n.now(), "spare") })
		equalNames(n, "spares", n.set.SparesBehind(n.now(), "p"), "spare")
		equalNames(n, "spares of another provider", n.set.SparesBehind(n.now(), "other"))
		n.wait(60 * sec)
		equalNames(n, "spares a minute later", n.set.SparesBehind(n.now(), "p"))
	})
}
