package chain

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/dataplane/internal/codec/jsonrpc"
	"apiproxy.internal/shared/wire"
)

const ttl = 2 * second

var evm = Settings{Provider: "p", LatestTTL: ttl, CacheTTL: minute, EVM: true}

// world is a chain with reorganisations.
type world struct {
	now      int64
	hashes   []uint64         // by number
	replaced map[uint64]int64 // when a block left the chain, by hash
	outdated map[uint64]int64 // when it ceased to be the head
	last     uint64
	tagged   bool
	requests int
}

func (w *world) head() uint64 { return uint64(len(w.hashes) - 1) }

// grow replaces depth blocks by depth+more.
func (w *world) grow(depth, more int) {
	w.outdated[w.last] = w.now
	for _, hash := range w.hashes[len(w.hashes)-depth:] {
		w.replaced[hash] = w.now
	}
	w.hashes = w.hashes[:len(w.hashes)-depth]
	for range depth + more {
		w.last++
		w.hashes = append(w.hashes, w.last)
	}
}

func (w *world) block(n uint64) jsonrpc.Evidence {
	if n > w.head() {
		return jsonrpc.Evidence{}
	}
	return jsonrpc.Evidence{Number: n, Hash: jsonrpc.Digest(hashText(w.hashes[n])), Parent: jsonrpc.Digest(hashText(w.hashes[n-1]))}
}

func hashText(hash uint64) string { return fmt.Sprintf("0x%064x", hash) }

func (w *world) source(r Request) Response {
	w.requests++
	block := strings.Split(r.Params, `"`)[1]
	n, _ := strconv.ParseUint(block, 0, 64)
	switch {
	case block == "latest":
		n = w.head()
	case block == "finalized" && !w.tagged, n > w.head():
		return Response{OK: true}
	case block == "finalized":
		n = w.head() - 32
	}
	return Response{OK: true, Result: fmt.Appendf(nil, `{"number":"%#x","hash":%q,"parentHash":%q}`, n, hashText(w.hashes[n]), hashText(w.hashes[n-1]))}
}

// Three nodes with one store, a leader that loses messages, and results with and without a hash:
// nothing is served later than latest_ttl after it ceased to be true, and much outlives latest_ttl.
func TestNoResultOutlivesItsBlock(t *testing.T) {
	type entry struct {
		stamp  Stamp
		stored int64
		hash   uint64
	}
	for seed := range uint64(24) {
		r := rand.New(rand.NewPCG(seed, 0))
		w := &world{now: minute, hashes: []uint64{0}, replaced: map[uint64]int64{}, outdated: map[uint64]int64{}, tagged: seed%2 == 0}
		w.grow(0, 2000)
		blockTime := []int{5, 40, 240}[seed%3] // in steps of 50 ms
		sets := []*Set{NewSet(func() {}), NewSet(func() {}), NewSet(func() {})}
		store, outlived := map[uint64]entry{}, 0
		for step := range 6000 {
			w.now += second / 20
			if step%blockTime == 0 {
				w.grow(0, 1)
			} else if r.IntN(400) == 0 {
				w.grow(1+r.IntN(4), r.IntN(2))
			}
			exchange(w, sets, r)

			c := sets[r.IntN(len(sets))].Use(w.now, 1, []byte("/p"), evm)
			n, s, ended := uint64(0), jsonrpc.Subject{About: jsonrpc.Newest, Pinnable: true}, w.outdated
			if r.IntN(3) > 0 {
				n = w.head() - uint64(r.IntN(20))
				s, ended = jsonrpc.Subject{About: jsonrpc.Numbered, Number: n}, w.replaced
			}
			if e, ok := store[n]; ok {
				if life := c.Life(w.now, e.stamp, e.stored, true); !life.Ended && w.now-e.stored < life.Span {
					if at, ok := ended[e.hash]; ok && w.now-at > ttl {
						t.Fatalf("seed %d, step %d: %+v is served %d ms after its block", seed, step, e, (w.now-at)/1e6)
					}
					if w.now-e.stored > ttl {
						outlived++
						c.Credit(w.now, Hit{Stamp: e.stamp, Stored: e.stored, Call: uint32(n), Worth: 1})
						if n != 0 && n%4 == 0 {
							t.Fatalf("seed %d, step %d: %+v names no hash, and outlives latest_ttl", seed, step, e)
						}
					}
					continue
				}
			}
			v, e, hash := c.View(), jsonrpc.Evidence{}, w.last
			pinned := n == 0 && v.MayPin(w.now) && v.Head.Number <= w.head() && hashText(w.hashes[v.Head.Number]) == v.Pin
			switch {
			case pinned:
				hash = w.hashes[v.Head.Number]
			case n != 0:
				hash = w.hashes[n]
				if n%4 != 0 {
					e = w.block(n)
				}
			}
			plausible := c.Observe(w.now, v, "u", s, e)
			if stamp, ok := c.Stamp(w.now, v, Result{Upstream: "u", Subject: s, Evidence: e, Pinned: pinned}); ok && plausible {
				store[n] = entry{stamp, w.now, hash}
			}
		}
		if blockTime > 5 && outlived < 1500 {
			t.Errorf("seed %d: only %d results outlived latest_ttl", seed, outlived)
		}
		if blockTime == 240 && w.requests > 300 {
			t.Errorf("seed %d: %d requests for polls in 300 s", seed, w.requests)
		}
	}
}

// exchange runs the polls that are due, and is a leader that makes the first node the poller.
func exchange(w *world, sets []*Set, r *rand.Rand) {
	for i, s := range sets {
		due, _ := s.Due(w.now)
		for _, c := range due {
			c.Poll(func() int64 { return w.now }, w.source)
		}
		news, claims := s.Report(w.now)
		for _, id := range claims {
			s.Hear(w.now, w.now, nil, []wire.Poller{{Chain: id, You: i == 0}})
		}
		for _, other := range sets {
			if other != s && r.IntN(20) > 0 {
				other.Hear(w.now, w.now, news, nil)
			}
		}
	}
}

func TestSetIsBounded(t *testing.T) {
	s := NewSet(func() {})
	for i := range 2 * wire.MaxChains {
		c := s.Use(int64(i), uint64(i), []byte("/p"), evm)
		c.Observe(int64(i), c.View(), "u", jsonrpc.Subject{About: jsonrpc.Newest, IsHead: true}, jsonrpc.Evidence{Number: 5})
	}
	if news, _ := s.Report(second); len(s.chains) != wire.MaxChains || s.chains[0] != nil || len(news) != wire.MaxChainNews {
		t.Errorf("%d chains, %d news", len(s.chains), len(news))
	}
}

// stampOf passes a result through a chain.
func stampOf(c *Chain, now int64, upstream string, s jsonrpc.Subject, e jsonrpc.Evidence) (Stamp, bool) {
	v := c.View()
	plausible := c.Observe(now, v, upstream, s, e)
	stamp, ok := c.Stamp(now, v, Result{Upstream: upstream, Subject: s, Evidence: e})
	return stamp, ok && plausible
}

func polled(blocks int) (*world, *Chain) {
	w := &world{now: minute, hashes: []uint64{0}, replaced: map[uint64]int64{}, outdated: map[uint64]int64{}, tagged: true}
	w.grow(0, blocks)
	c := NewSet(func() {}).Use(w.now, 1, []byte("/p"), evm)
	c.Poll(func() int64 { return w.now }, w.source)
	return w, c
}

var height = jsonrpc.Subject{About: jsonrpc.Newest, IsHead: true}

func TestResetEndsFinalResults(t *testing.T) {
	w, c := polled(2000)
	block := jsonrpc.Subject{About: jsonrpc.Numbered, Number: 50}
	stored := w.now
	stamp, _ := stampOf(c, stored, "u", block, w.block(50))
	if life := c.Life(w.now, stamp, stored, false); life.Span != Forever {
		t.Fatalf("a final block: %+v", life)
	}
	w.grow(2000, -1940)
	for range 2 { // The lower head has to last.
		if life := c.Life(w.now, stamp, stored, false); life.Replaced {
			t.Errorf("too soon: %+v", life)
		}
		w.now += 2 * headTimeout
		c.Poll(func() int64 { return w.now }, w.source)
	}
	if life := c.Life(w.now, stamp, stored, false); !life.Replaced {
		t.Errorf("a block of the chain before: %+v", life)
	}
	w.now += second
	if stamp, ok := stampOf(c, w.now, "u", block, w.block(50)); !ok || c.Life(w.now, stamp, w.now, false).Span != ttl {
		t.Errorf("a recent block of the new chain: %+v, stored: %v", stamp, ok)
	}
}

// The first news after the reset is lost.
func TestOtherNodesHearOfAReset(t *testing.T) {
	w, poller := polled(2000)
	other := NewSet(func() {})
	c := other.Use(w.now, 1, []byte("/p"), evm)
	relay := func() {
		news, _ := poller.set.Report(w.now)
		other.Hear(w.now, w.now, news, nil)
	}
	relay()
	stored := w.now
	stamp, _ := stampOf(c, stored, "u", jsonrpc.Subject{About: jsonrpc.Numbered, Number: 50}, w.block(50))
	w.grow(2000, 100)
	for range 2 {
		poller.set.Report(w.now)
		if life := c.Life(w.now, stamp, stored, false); life.Span != Forever {
			t.Fatalf("before any news: %+v", life)
		}
		w.now += second
		poller.Poll(func() int64 { return w.now }, w.source)
	}
	relay()
	if life := c.Life(w.now, stamp, stored, false); !life.Replaced {
		t.Errorf("a block of the chain before: %+v", life)
	}
}

// The node is new, and the shared cache has a result from before it started.
func TestInheritedResultIsVerified(t *testing.T) {
	for name, tc := range map[string]struct {
		depth, more int
		replaced    bool
	}{"the same chain": {0, 500, false}, "a longer one": {2000, 100, true}, "a shorter one": {2000, -1900, true}} {
		w, before := polled(2000)
		stored := w.now
		stamp, _ := stampOf(before, stored, "u", jsonrpc.Subject{About: jsonrpc.Numbered, Number: 50}, w.block(50))
		w.grow(tc.depth, tc.more)
		w.now += minute
		s := NewSet(func() {})
		c := s.Use(w.now, 1, []byte("/p"), evm)
		s.Hear(w.now, w.now, nil, []wire.Poller{{Chain: 1}}) // Another node polls.
		c.Adopt(w.now, stamp, stored)
		for range 2 {
			due, _ := s.Due(w.now)
			for _, c := range due {
				c.Poll(func() int64 { return w.now }, w.source)
			}
			w.now += ttl
		}
		if life := c.Life(w.now, stamp, stored, false); life.Replaced != tc.replaced {
			t.Errorf("%s: %+v", name, life)
		}
	}
}

func TestNodeThatCannotReachThePrimaryLearnsItsChainID(t *testing.T) {
	settings := evm
	settings.Upstreams = []string{"main", "spare"}
	old, fresh := NewSet(func() {}), NewSet(func() {})
	exchange := func(time.Duration) {
		question, _ := fresh.Report(minute)
		old.Hear(minute, minute, question, nil)
		reply, _ := old.Report(minute)
		fresh.Hear(minute, minute, reply, nil)
	}
	for _, s := range []*Set{old, fresh} {
		c := s.Use(minute, 1, []byte("/p"), settings)
		c.CheckDue(minute, "spare")
		wrong := c.Check(func() int64 { return minute }, exchange, func(r Request) Response {
			if r.Upstream == "spare" {
				return Response{OK: true, Result: []byte(`"0x89"`)}
			}
			return map[bool]Response{true: {OK: true, Result: []byte(`"0x1"`)}}[s == old]
		})
		if len(wrong) != 1 || wrong[0] != (WrongChain{Upstream: "spare", ID: 0x89, Want: 1}) {
			t.Errorf("wrong are %v", wrong)
		}
	}
}

// The poll is sent before the read, so the read may have seen a later block.
func TestHeadIsNotPinnedBehindALaterRead(t *testing.T) {
	for _, order := range []struct{ numberKnown, readEndsFirst bool }{{false, false}, {false, true}, {true, false}, {true, true}} {
		w, c := polled(2000)
		w.now += second
		w.grow(0, 1)
		if order.numberKnown {
			stampOf(c, w.now, "u", jsonrpc.Subject{About: jsonrpc.Newest, IsHead: true}, jsonrpc.Evidence{Number: w.head()})
		}
		read := c.View()
		read.Sent = w.now + second/10
		poll := func() { c.Poll(func() int64 { return w.now }, w.source) }
		endRead := func() {
			c.Stamp(read.Sent, read, Result{Upstream: "u", Subject: jsonrpc.Subject{About: jsonrpc.Newest, Pinnable: true}})
		}
		if order.readEndsFirst {
			endRead()
			poll()
		} else {
			poll()
			endRead()
		}
		if v := c.View(); v.Head.Number != w.head() || v.Pin != "" {
			t.Errorf("%+v: the head is %d, and pinned as %q", order, v.Head.Number, v.Pin)
		}
		w.now += 2 * second
		poll()
		if c.View().Pin == "" {
			t.Errorf("%+v: the next poll permits no pin", order)
		}
	}
}

func TestLowerHeadBringsNoResultBack(t *testing.T) {
	c := NewSet(func() {}).Use(minute, 1, []byte("/p"), Settings{LatestTTL: 12 * second, CacheTTL: minute})
	receipt := jsonrpc.Subject{About: jsonrpc.Mined}
	stampOf(c, minute, "u", receipt, jsonrpc.Evidence{Number: 100})
	state, _ := stampOf(c, minute, "u", jsonrpc.Subject{About: jsonrpc.Newest}, jsonrpc.Evidence{})
	stampOf(c, minute+second, "u", receipt, jsonrpc.Evidence{Number: 101})
	stampOf(c, minute+7*second, "u", receipt, jsonrpc.Evidence{Number: 100})
	if life := c.Life(minute+8*second, state, minute, false); !life.Ended {
		t.Errorf("state of block 100 is served after block 101: %+v", life)
	}
}
