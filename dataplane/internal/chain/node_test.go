package chain_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/dataplane/internal/chain"
	"apiproxy.internal/shared/wire"
)

// This file has a node that uses a Chain as packages turn and node do, and the checks of what its callers get.

const (
	chainKey = 1
	target   = "/rpc"
	// step is the period of a node's reports, and the resolution of run.
	step = 50 * ms
)

var (
	plain      = chain.Settings{Provider: "p", LatestTTL: int64(2 * sec), CacheTTL: int64(time.Minute), Scope: "first"}
	evm        = changed(plain, func(s *chain.Settings) { s.EVM = true })
	withSpare  = changed(evm, func(s *chain.Settings) { s.Upstreams = []string{"main", "spare"} })
	plainSpare = changed(withSpare, func(s *chain.Settings) { s.EVM = false })
)

func changed(s chain.Settings, change func(*chain.Settings)) chain.Settings {
	change(&s)
	return s
}

type node struct {
	*provider
	*chain.Chain
	t        *testing.T
	set      *chain.Set
	settings chain.Settings
	cluster  []*node // the nodes that run connects, with the poller first

	cache    map[string]entry
	worth    float64 // the price of a call, in polls
	nextPoll int64

	paid, polls, messages, earlyReports int
}

func newProvider() *provider {
	p := &provider{height: startHeight, finalLag: 32, polledUpstream: "main", override: map[string]chain.Response{}}
	p.time.Store(startTime)
	return p
}

func newNode(t *testing.T, p *provider, settings chain.Settings, isClustered bool) *node {
	n := &node{provider: p, t: t, set: chain.NewSet(nil), cache: map[string]entry{}, worth: 1}
	if isClustered {
		n.set = chain.NewSet(func() { n.earlyReports++ })
	}
	n.cluster = []*node{n}
	n.configure(settings)
	return n
}

// alone plays a situation on a node without a controller.
func alone(t *testing.T, settings chain.Settings, name string, play func(n *node)) {
	t.Run(name, func(t *testing.T) { play(newNode(t, newProvider(), settings, false)) })
}

// together plays a situation on two nodes. The leader chooses a as the poller.
func together(t *testing.T, settings chain.Settings, name string, play func(a, b *node)) {
	t.Run(name, func(t *testing.T) {
		p := newProvider()
		a, b := newNode(t, p, settings, true), newNode(t, p, settings, true)
		a.cluster = []*node{a, b}
		b.cluster = a.cluster
		play(a, b)
	})
}

func (n *node) configure(settings chain.Settings) {
	n.settings = settings
	n.Chain = n.set.Use(n.now(), chainKey, []byte(target), settings)
}

// entry is a result as the cache has it.
type entry struct {
	stamp    chain.Stamp
	stored   int64
	isCached bool
}

// send begins a call, and returns the function that receives its response.
func (n *node) send(c call) (receive func() entry) {
	n.configure(n.settings)
	v := n.View()
	v.Sent, v.Epoch = n.now(), n.epoch()
	c.Pinned = c.Subject.Pinnable && v.MayPin(v.Sent)
	return func() entry {
		now := n.now()
		isPlausible := c.Negative || n.Observe(now, v, c.Upstream, c.Subject, c.Evidence)
		stamp, ok := n.Stamp(now, v, c)
		stamp.Latency = now - v.Sent
		return entry{stamp, now, ok && isPlausible}
	}
}

// fetch sends calls upstream one after another, and returns the last result.
func (n *node) fetch(calls ...call) (last entry) {
	for _, c := range calls {
		last = n.send(c)()
	}
	return last
}

// lookUp repeats the request for a result, which counts as demand for polls.
func (n *node) lookUp(e entry, times int) {
	for range times {
		n.Life(n.now(), e.stamp, e.stored, true)
	}
}

// request serves a call from the cache or pays for it. Calls with the same number are equal.
func (n *node) request(number int, c call) {
	key, now := fmt.Sprint(number, c.Subject), n.now()
	e := n.cache[key]
	life := chain.Life{Ended: true}
	if e.isCached {
		life = n.Life(now, e.stamp, e.stored, !c.Subject.IsHead)
	}
	switch age := now - e.stored; {
	case life.Ended || age >= life.Span:
		n.cache[key] = n.fetch(c)
		n.paid++
	case e.stamp.NeedsPolls(age, n.settings.LatestTTL):
		n.Credit(now, chain.Hit{Stamp: e.stamp, Stored: e.stored, Call: uint32(number), Worth: n.worth})
	}
	n.Audit(now)
}

// poll polls at once, and returns the labels of the requests.
func (n *node) poll() string {
	n.requests = nil
	n.Poll(n.now, n.serve)
	return strings.Join(n.requests, " ")
}

// pollAfter mines blocks over some time, and then polls.
func (n *node) pollAfter(d time.Duration, blocks uint64) string {
	n.wait(d)
	n.height += blocks
	return n.poll()
}

// outrunPolls shows the node a chain whose blocks come faster than polls.
func (n *node) outrunPolls() {
	n.poll()
	n.pollAfter(sec, 4)
}

// pollIfDue is the scheduler, which sleeps until its time or a signal.
func (n *node) pollIfDue() {
	select {
	case <-n.set.Signal():
	default:
		if n.now() < n.nextPoll {
			return
		}
	}
	var due []*chain.Chain
	due, n.nextPoll = n.set.Due(n.now())
	for _, c := range due {
		n.polls++
		c.Poll(n.now, n.serve)
	}
}

func (n *node) hear(news ...wire.ChainNews) {
	for i := range news {
		news[i].Chain = chainKey
	}
	now := n.now()
	n.set.Hear(now, now, news, nil)
}

// takeNews returns the messages that the node has for the others, which do not get them.
func (n *node) takeNews() []wire.ChainNews {
	news, _ := n.set.Report(n.now())
	return news
}

// report passes the node's news to the others, and has the leader respond to its claim.
func (n *node) report() {
	now := n.now()
	news, claims := n.set.Report(now)
	n.messages += len(news)
	for _, other := range n.cluster {
		if other != n {
			other.set.Hear(now, now, news, nil)
		}
	}
	for _, id := range claims {
		n.set.Hear(now, now, nil, []wire.Poller{{Chain: id, You: n == n.cluster[0]}})
	}
}

// run lets time pass with polls and messages, and returns the number of polls that this node has sent.
func (n *node) run(d time.Duration) (polls int) {
	before := n.polls
	for range d / step {
		for _, member := range n.cluster {
			member.pollIfDue()
			member.report()
		}
		n.wait(step)
	}
	return n.polls - before
}

// traffic is run with requests at regular intervals.
func (n *node) traffic(every, lasting time.Duration, request func(i int)) (polls int) {
	for i := range int(lasting / every) {
		request(i)
		polls += n.run(every)
	}
	return polls
}

// repeat is traffic of one call.
func (n *node) repeat(c call, every, lasting time.Duration) (polls int) {
	return n.traffic(every, lasting, func(int) { n.request(0, c) })
}

// The fates of a result. Any other is its lifetime from when it was stored.
const (
	notCached = "not cached"
	replaced  = "never served again"
	ended     = "served only while the provider fails"
	latestTTL = "2s"
	cacheTTL  = "1m0s"
	forever   = "for ever"
)

func (n *node) fate(e entry) string {
	if !e.isCached {
		return notCached
	}
	switch life := n.Life(n.now(), e.stamp, e.stored, false); {
	case life.Replaced:
		return replaced
	case life.Ended:
		return ended
	case life.Span == chain.Forever:
		return forever
	default:
		return time.Duration(life.Span).Round(ms).String()
	}
}

func (n *node) expect(e entry, fate string) {
	n.t.Helper()
	equal(n, "the result", n.fate(e), fate)
}

func (n *node) expectHead(number uint64) {
	n.t.Helper()
	equal(n, "the head", n.Stats().Head, number)
}

// expectConfirmed checks for how much longer the head is confirmed.
func (n *node) expectConfirmed(d time.Duration) {
	n.t.Helper()
	equal(n, "the rest of the confirmation", time.Duration(max(n.Stats().ConfirmedUntil-n.now(), 0)).Round(ms), d)
}

// expectPinned checks whether calls at "latest" are sent with the hash of the newest block.
func (n *node) expectPinned(want bool) {
	n.t.Helper()
	v := n.View()
	isPinned := v.MayPin(n.now())
	equal(n, "pinned", isPinned, want)
	if isPinned {
		equal(n, "the pin", v.Pin, n.newest().hash)
	}
}

// expectRequests checks the labels of the provider's requests since the last check, in any order.
func (n *node) expectRequests(want ...string) {
	n.t.Helper()
	equalNames(n, "requests", slices.Sorted(slices.Values(n.requests)), slices.Sorted(slices.Values(want))...)
	n.requests = nil
}

func equal[T comparable](n *node, what string, got, want T) {
	n.t.Helper()
	if got != want {
		n.t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

func equalNames(n *node, what string, got []string, want ...string) {
	n.t.Helper()
	if !slices.Equal(got, want) {
		n.t.Errorf("%s: got %q, want %q", what, got, want)
	}
}

func between[T int | time.Duration](n *node, what string, got, least, most T) {
	n.t.Helper()
	if got < least || got > most {
		n.t.Errorf("%s: got %v, want %v to %v", what, got, least, most)
	}
}
