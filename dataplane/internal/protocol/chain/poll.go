package chain

import (
	"fmt"
	"math"
	"slices"

	"apiproxy.internal/dataplane/internal/protocol/jsonrpc"
	"apiproxy.internal/shared/wire"
)

const (
	// slowBlock is how long a head is taken to last while nobody follows it.
	slowBlock = 12 * second
	// finalEvery is how often a poll also asks for the finalized block.
	finalEvery = minute
	// claimEvery is how often a node that gains from polls tells the leader, and claimWait how long
	// it waits for the first reply. After yieldFor without one it polls by itself.
	claimEvery = second / 2
	claimWait  = second / 10
	yieldFor   = 2 * second
	// minInterval bounds the rate of polls.
	minInterval = second / 20
)

// polling decides whether polls pay.
type polling struct {
	funded      int64 // until when the repeated requests so far pay for polls
	wantedUntil int64
	neededUntil int64 // one poll is needed, for finality
	claimedAt   int64
	yieldUntil  int64 // another node polls, or the leader has not replied yet
	triedAt     int64
	finalAt     int64
	failures    int
	busy        bool
}

// interval leaves a poll a fifth of latest_ttl to come back and reach the other nodes.
func (c *Chain) interval() int64 { return max(c.settings.LatestTTL/5*4, minInterval) }

func (c *Chain) wants(now int64) bool {
	return c.settings.EVM && now < max(c.wantedUntil, c.neededUntil) && (c.failures == 0 || now >= c.retryAt())
}

func (c *Chain) retryAt() int64 { return c.triedAt + min(c.interval()<<min(c.failures-1, 10), minute) }

// gain counts a request that a confirmed head saves, or would have saved. Polls begin once such
// requests come about as often as polls would, and end three intervals after the last one.
func (c *Chain) gain(now int64) {
	interval := c.interval()
	c.funded = min(max(c.funded, now)+interval*3/2, now+3*interval)
	if now < c.wantedUntil || c.funded-now >= 2*interval {
		c.begin(now)
		c.wantedUntil = c.funded
	}
}

func (c *Chain) gainLatest(now int64) {
	if c.hurried < hurriedPolls || now-c.polledAt > minute {
		c.gain(now)
	}
}

func (c *Chain) gainBlock(now int64, n uint64) {
	c.gain(now)
	if n > c.final && now-c.polledAt > finalEvery {
		c.needFinality(now)
	}
}

func (c *Chain) needFinality(now int64) {
	if now-c.triedAt > finalEvery {
		c.begin(now)
		c.neededUntil = now + 2*yieldFor
	}
}

// begin comes before polls are wanted.
func (c *Chain) begin(now int64) {
	if c.wants(now) {
		return
	}
	if c.set.urge != nil && now-c.claimedAt > claimEvery {
		c.yieldUntil = max(c.yieldUntil, now+claimWait)
		c.set.urge()
	}
	c.set.signal()
}

// wake has the next poll scheduled again, because the head has moved.
func (c *Chain) wake(now int64) {
	if c.wants(now) {
		c.set.signal()
	}
}

// dueAt is when this node polls next.
func (c *Chain) dueAt(now int64) int64 {
	switch {
	case c.busy || !c.settings.EVM || now >= max(c.wantedUntil, c.neededUntil):
		return math.MaxInt64
	case c.failures > 0:
		return max(c.retryAt(), c.yieldUntil)
	}
	pause := c.interval()
	if c.hurried == 0 && (c.head != c.tip() || c.confirmedAt == never) {
		pause = minInterval // nothing is pinned until the new head's hash is known
	}
	return max(max(c.triedAt, c.polledAt)+pause, c.yieldUntil)
}

// Source requests a block from the provider, by a tag or a number in hex. The block is zero if the
// provider has none or refuses the tag; ok is false if there is no usable response.
type Source func(provider, target, block string) (e jsonrpc.Evidence, ok bool)

// Poll confirms the head, for a chain that Set.Due has returned. It waits for the source.
func (c *Chain) Poll(clock func() int64, source Source) {
	c.mu.Lock()
	provider, target, v, before := c.settings.Provider, c.target, c.view(), c.tip()
	withFinal := clock()-c.finalAt >= finalEvery
	c.mu.Unlock()
	ask := func(block string) (jsonrpc.Evidence, bool) { return source(provider, target, block) }

	// Finality comes first: the head that follows vouches for the blocks that become final.
	final, ok := jsonrpc.Evidence{}, true
	if withFinal {
		final, ok = ask("finalized")
	}
	asked := clock()
	var lineage []wire.Block
	if ok {
		lineage = trace(ask, before)
	}

	now := clock()
	c.mu.Lock()
	defer c.mu.Unlock()
	defer c.set.signal()
	defer func() { c.set.countPoll(provider, c.failures == 0) }()
	c.busy, c.triedAt = false, asked
	if lineage == nil {
		c.failures++
		return
	}
	tip := lineage[len(lineage)-1]
	switch {
	case !withFinal:
		final.Number = c.final
	case final.Hash == 0 || final.Number > tip.Number:
		final.Number = tip.Number - min(tip.Number, finalDepth)
		if c.final <= tip.Number { // the tag may have failed only this time
			final.Number = max(final.Number, c.final)
		}
	}
	lags := tip.Number < v.Head.Number && now-c.headAt <= headHold && !slices.ContainsFunc(lineage, c.conflicts)
	if lags || !c.confirm(now, asked, lineage, final.Number) {
		c.failures = 1
		return
	}
	if withFinal {
		c.finalAt = asked
	}
	recent := c.blocks[max(len(c.blocks)-wire.MaxLineage, 0):]
	c.set.tell(wire.ChainNews{Chain: c.id, Lineage: slices.Clone(recent), Final: c.final, Age: asked})
}

// trace requests the head, and links it to the head before if blocks lie between them.
func trace(ask func(block string) (jsonrpc.Evidence, bool), before wire.Block) (lineage []wire.Block) {
	head, ok := ask("latest")
	if !ok || head.Hash == 0 {
		return nil
	}
	if before.Hash != 0 && before.Number+1 < head.Number {
		old, ok := ask(fmt.Sprintf("%#x", before.Number))
		if !ok {
			return nil
		}
		if old.Hash != 0 && old.Number == before.Number {
			lineage = append(lineage, wire.Block{Number: old.Number, Hash: old.Hash})
		}
	}
	if head.Parent != 0 && head.Number > 0 {
		lineage = append(lineage, wire.Block{Number: head.Number - 1, Hash: head.Parent})
	}
	return append(lineage, wire.Block{Number: head.Number, Hash: head.Hash})
}
