package chain_test

import (
	"testing"
	"time"

	"apiproxy.internal/dataplane/internal/chain"
	"apiproxy.internal/shared/wire"
)

var polygon = quantity(137)

// attempt checks the chain ids if an attempt at that upstream makes that due. It reports whether the check has
// waited for the other nodes.
func (n *node) attempt(upstream string) (hasWaited bool) {
	if n.CheckDue(n.now(), upstream) {
		n.Check(n.now, func(time.Duration) {
			hasWaited = true
			n.run(2 * step)
		}, n.serve)
	}
	return hasWaited
}

func (n *node) expectWrong(want ...string) {
	n.t.Helper()
	equalNames(n, "upstreams on a wrong chain", n.Stats().WrongChain, want...)
}

func TestWhenChainIDsAreRequestedAgain(t *testing.T) {
	type responses = map[string]chain.Response
	both := []string{"id@main", "id@spare"}
	for name, row := range map[string]struct {
		first    responses
		pause    time.Duration
		attempt  string
		requests []string
	}{
		"ids that agree, not soon":                    {nil, 59 * time.Minute, "main", nil},
		"ids that agree, hourly":                      {nil, time.Hour, "main", both},
		"ids that differ, each minute":                {responses{"id@spare": polygon}, time.Minute, "main", both},
		"an upstream without the method, not soon":    {responses{"id@spare": rpcError}, time.Minute, "spare", nil},
		"a silent spare, not soon":                    {responses{"id@spare": noResponse}, 5 * sec, "main", nil},
		"a silent spare, each minute":                 {responses{"id@spare": noResponse}, time.Minute, "main", both[1:]},
		"a silent spare that is needed":               {responses{"id@spare": noResponse}, 5 * sec, "spare", both[1:]},
		"a silent first upstream that is needed":      {responses{"id@main": noResponse}, 5 * sec, "main", both[:1]},
		"a silent first upstream during a failover":   {responses{"id@main": noResponse}, 5 * sec, "spare", nil},
		"both silent, before the failover to a spare": {responses{"id@main": noResponse, "id@spare": noResponse}, 5 * sec, "spare", both},
	} {
		alone(t, withSpare, name, func(n *node) {
			n.override = row.first
			n.attempt("main")
			n.expectRequests(both...)
			n.wait(row.pause)
			n.attempt(row.attempt)
			n.expectRequests(row.requests...)
		})
	}
	alone(t, withSpare, "not during a check", func(n *node) {
		n.CheckDue(n.now(), "main")
		equal(n, "a second check", n.CheckDue(n.now(), "main"), false)
	})
	alone(t, withSpare, "when the upstreams' addresses change", func(n *node) {
		n.attempt("main")
		n.configure(withSpare)
		n.attempt("main")
		n.expectRequests(both...)
		n.configure(changed(withSpare, func(s *chain.Settings) { s.Scope = "second" }))
		n.attempt("main")
		n.expectRequests(both...)
	})
	alone(t, withSpare, "among many paths, a new one waits for its second request or a failover", func(n *node) {
		use := func(path uint64) { n.Chain = n.set.Use(n.now(), 100+path, []byte(target), withSpare) }
		for path := range uint64(20) {
			use(path)
		}
		n.attempt("main")
		n.expectRequests()
		n.attempt("main")
		n.expectRequests(both...)
		use(20)
		n.attempt("spare")
		n.expectRequests(both...)
	})
}

func TestSpareOnAnotherChain(t *testing.T) {
	alone(t, withSpare, "is not used", func(n *node) {
		n.poll()
		e := n.fetch(receipt(at(100)))
		n.override["id@spare"] = polygon
		n.attempt("main")
		n.expectWrong("spare")
		n.expect(e, forever)
	})
	alone(t, withSpare, "ends all results if it has served some", func(n *node) {
		n.poll()
		e := n.fetch(fromSpare(receipt(at(100))))
		n.override["id@spare"] = polygon
		n.attempt("main")
		n.expect(e, replaced)
	})
	for _, silent := range []string{"id@main", "id@spare"} {
		alone(t, withSpare, "is not assumed without "+silent, func(n *node) {
			n.override[silent] = noResponse
			equal(n, "waits for other nodes", n.attempt("spare"), false)
			n.expectWrong()
		})
	}
}

func TestSpareWhoseChainIDCannotBeCompared(t *testing.T) {
	for name, row := range map[string]struct {
		main chain.Response
		want string
	}{
		"the first upstream is down":          {noResponse, latestTTL},
		"the first upstream lacks the method": {rpcError, cacheTTL},
	} {
		alone(t, withSpare, name, func(n *node) {
			n.poll()
			n.override["id@main"] = row.main
			n.attempt("spare")
			n.expect(n.fetch(fromSpare(receipt(at(100)))), row.want)
			n.hear(spareServes)
			price := n.fetch(fromSpare(gasPrice))
			n.fetch(fromSpare(blockNumber(2001)))
			n.expect(price, replaced)
		})
	}
	for name, row := range map[string]struct {
		peer chain.Settings
		want string
	}{
		"another node knows the id":               {withSpare, cacheTTL},
		"that node has a different configuration": {changed(withSpare, func(s *chain.Settings) { s.Scope = "second" }), latestTTL},
	} {
		together(t, withSpare, name, func(a, b *node) {
			a.configure(row.peer)
			equal(a, "a node that gets the id waits", a.attempt("main"), false)
			a.takeNews()
			b.poll()
			b.override["id@main"] = noResponse
			equal(b, "a node that gets none waits", b.attempt("spare"), true)
			b.expect(b.fetch(fromSpare(receipt(at(100)))), row.want)
		})
	}
}

func TestMessagesAboutChainIDsEnd(t *testing.T) {
	together(t, withSpare, "a reply gets no reply", func(a, b *node) {
		a.attempt("main")
		b.attempt("main")
		a.run(sec)
		equal(a, "messages: a request and a reply of each node", a.messages+b.messages, 4)
	})
	together(t, withSpare, "a node without the id is silent", func(a, b *node) {
		a.isDown = true
		a.attempt("spare")
		equal(b, "messages", b.messages, 0)
	})
	together(t, withSpare, "so is a node without spares", func(a, b *node) {
		b.configure(evm)
		a.attempt("main")
		a.run(sec)
		b.hear(wire.ChainNews{ID: 1})
		equal(b, "messages", b.messages, 0)
	})
}

func TestFailoverWaitsForTheFirstChainID(t *testing.T) {
	check := func(n *node) { n.attempt("main") }
	checkWithoutMain := func(n *node) {
		n.override["id@main"] = noResponse
		check(n)
	}
	beginCheckAfter := func(n *node, d time.Duration) {
		n.wait(d)
		equal(n, "a check begins", n.CheckDue(n.now(), "main"), true)
	}
	for name, row := range map[string]struct {
		before func(*node)
		waits  bool
	}{
		"before any check":                 {func(*node) {}, true},
		"after a check":                    {check, false},
		"during the hourly check":          {func(n *node) { check(n); beginCheckAfter(n, time.Hour) }, false},
		"after the hourly check failed":    {func(n *node) { check(n); n.wait(time.Hour); n.isDown = true; check(n) }, false},
		"after the first upstream failed":  {checkWithoutMain, false},
		"while only that is checked again": {func(n *node) { checkWithoutMain(n); beginCheckAfter(n, 5*sec) }, false},
		"while both are checked again":     {func(n *node) { checkWithoutMain(n); beginCheckAfter(n, time.Hour) }, true},
	} {
		alone(t, withSpare, name, func(n *node) {
			row.before(n)
			waits, _, _ := n.Unchecked("spare")
			equal(n, "an attempt at the spare waits", waits, row.waits)
			waits, _, _ = n.Unchecked("main")
			equal(n, "an attempt at the first upstream waits", waits, false)
		})
	}
}
