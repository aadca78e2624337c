package chain

import (
	"cmp"
	"slices"

	"apiproxy.internal/shared/wire"
)

const (
	// finalDepth is how far below the head blocks count as final without a "finalized" tag.
	finalDepth = 1024
	// maxBlocks bounds the canonical blocks that are remembered. A result whose anchor is
	// forgotten is requested once more.
	maxBlocks = 8192
	// fastChainPolls is how many polls in a row must find a new head to show that blocks outrun polls.
	fastChainPolls = 3
)

// canonical has the blocks that polls have proven to be on the chain.
type canonical struct {
	blocks      []wire.Block // ancestors of the polled head in ascending order, with gaps, and then that head
	polledHash  string       // the whole hash of that head; empty if it is unknown
	polledAt    int64        // when that head was requested
	confirmedAt int64        // polledAt, or never if the head may have changed since

	final           uint64 // the highest finalized number; 0 = unknown
	hasFinalizedTag bool   // The tag "finalized" has worked, so finalDepth does not apply.
	firstPollAt     int64
	firstPollFinal  uint64

	newHeadPolls  int // polls in a row that found a new head
	unlinkedPolls int // polls in a row whose head did not lead back to the one before
}

// polledHead is the head that the last successful poll found, or its newest ancestor that was not
// replaced. Chain.head may be newer.
func (c *canonical) polledHead() wire.Block {
	if len(c.blocks) == 0 {
		return wire.Block{}
	}
	return c.blocks[len(c.blocks)-1]
}

func (c *canonical) blocksOutrunPolls() bool { return c.newHeadPolls >= fastChainPolls }

// index is where block n is in blocks, or would be inserted.
func (c *canonical) index(n uint64) int {
	i, _ := slices.BinarySearchFunc(c.blocks, n, func(b wire.Block, n uint64) int { return cmp.Compare(b.Number, n) })
	return i
}

// atOrAbove is the lowest canonical block at or above n; zero if there is none.
func (c *canonical) atOrAbove(n uint64) wire.Block {
	if i := c.index(n); i < len(c.blocks) {
		return c.blocks[i]
	}
	return wire.Block{}
}

func (c *canonical) isCanonical(b wire.Block) bool { return b.Hash != 0 && c.atOrAbove(b.Number) == b }

// numberOf is the number of the canonical block with that hash; 0 if there is none.
func (c *canonical) numberOf(hash uint64) uint64 {
	for _, b := range slices.Backward(c.blocks) {
		if b.Hash == hash {
			return b.Number
		}
	}
	return 0
}

// lastFinal is the highest finalized block whose hash is known; zero if there is none.
func (c *canonical) lastFinal() wire.Block {
	if i := c.index(c.final + 1); i > 0 && c.final > 0 {
		return c.blocks[i-1]
	}
	return wire.Block{}
}

// insert adds a block below the polled head, and reports whether its number was unknown.
func (c *canonical) insert(b wire.Block) bool {
	i := c.index(b.Number)
	if b.Hash == 0 || i == len(c.blocks) || c.blocks[i].Number == b.Number {
		return false
	}
	c.blocks = slices.Insert(c.blocks, i, b)
	return true
}

// addAncestors takes consecutive blocks, if the last one is canonical. It reports whether any was new.
func (c *canonical) addAncestors(blocks []wire.Block) (added bool) {
	if !c.isCanonical(blocks[len(blocks)-1]) {
		return false
	}
	for _, b := range blocks {
		if c.insert(b) {
			added = true
		}
	}
	return added
}

func (c *Chain) shareAncestors(blocks []wire.Block) {
	if c.addAncestors(blocks) {
		c.set.publish(wire.ChainNews{Chain: c.id, Ancestors: blocks})
	}
}

func (c *canonical) dropFrom(n uint64) { c.blocks = c.blocks[:c.index(n)] }

// wasFinalAtFirstPoll is for the results that caused the first poll. They were stamped Recent, because
// no finalized block was known yet, and would otherwise be paid twice.
func (c *canonical) wasFinalAtFirstPoll(n uint64, stored int64) bool {
	isWellBelowFinal := n != 0 && n+reorgDepth <= min(c.firstPollFinal, c.final)
	return isWellBelowFinal && stored > c.firstPollAt-2*second
}

// pollResult is the outcome of a poll by any node.
type pollResult struct {
	sentAt          int64        // when the head was requested
	lineage         []wire.Block // some ancestors of the head, and then the head
	hash            string       // the whole hash of the head
	final           wire.Block   // its hash may be unknown
	hasFinalizedTag bool
}

// applyPoll makes the blocks of a poll canonical. It reports false if the poll is outdated or implausible.
func (c *Chain) applyPoll(now int64, poll pollResult) (applied bool) {
	if c.isOutdated(poll) {
		return false
	}
	oldHead := c.polledHead()
	head := poll.lineage[len(poll.lineage)-1]
	if c.hasFinalizedTag && !poll.hasFinalizedTag { // Another node may have guessed by finalDepth.
		poll.final = wire.Block{}
	}
	if c.provesReset(poll) {
		c.noticeReset(now)
	}
	for _, b := range append([]wire.Block{poll.final}, poll.lineage...) {
		if c.conflicts(b) {
			c.applyBlock(now, poll.sentAt, b, false)
		}
	}
	accepted := c.applyBlock(now, poll.sentAt, head, true)
	if !accepted || head.Number < c.final {
		return false
	}
	if c.resetAt == now { // The finalized block was requested first, so it may be from before the reset.
		poll.final = wire.Block{}
	}

	c.hasFinalizedTag = c.hasFinalizedTag || poll.hasFinalizedTag
	c.appendLineage(poll.lineage)
	c.insert(poll.final)
	c.countNewHeads(oldHead, head, poll.sentAt-c.polledAt)
	c.final = max(c.final, min(poll.final.Number, head.Number)) // A backend that is behind names a lower one.
	if c.polledAt == never {
		c.firstPollAt = poll.sentAt
		c.firstPollFinal = c.final
		c.verifiedSince = min(c.verifiedSince, poll.sentAt)
	}
	if head != oldHead {
		c.unpinned.droppedSentAt = c.unpinned.sentAt
	}
	c.polledAt = poll.sentAt
	c.confirmedAt = poll.sentAt
	c.polledHash = poll.hash
	c.singlePollUntil = never
	c.failures = 0
	c.chargePoll(now)
	return true
}

// isOutdated reports whether the node has learned something newer since the poll was sent.
func (c *Chain) isOutdated(poll pollResult) bool {
	if poll.sentAt < c.polledAt || poll.sentAt < c.unknownBlockAt {
		return true
	}
	// After a reorg, a poll from before it counts only if it is on the branch of the present head.
	return poll.sentAt < c.forkedAt && !slices.Contains(poll.lineage, c.head)
}

// provesReset reports whether results that were cached as final can be wrong.
func (c *Chain) provesReset(poll pollResult) bool {
	tagWorksAtLast := poll.hasFinalizedTag && !c.hasFinalizedTag && poll.final.Hash != 0
	if tagWorksAtLast && poll.final.Number+reorgDepth < c.final { // finalDepth was too small for this chain.
		return true
	}
	return slices.ContainsFunc(poll.lineage, c.replacesFinal) || c.replacesFinal(poll.final)
}

// countNewHeads compares the heads of two polls, to find out whether blocks outrun polls.
func (c *Chain) countNewHeads(oldHead, head wire.Block, elapsed int64) {
	grown := int64(head.Number - oldHead.Number)
	switch {
	case oldHead.Number != 0 && grown > 1 && elapsed/grown < c.interval(): // One such poll is proof enough.
		c.newHeadPolls = fastChainPolls
	case head != oldHead && elapsed <= 3*c.interval():
		c.newHeadPolls++
	case elapsed >= c.interval()/2: // An unchanged head after a shorter time proves nothing.
		c.newHeadPolls = 0
	}
}

// appendLineage keeps the known blocks that are final or ancestors of the lineage, and drops the others.
func (c *Chain) appendLineage(lineage []wire.Block) {
	keep := c.index(min(c.final+1, lineage[0].Number))
	rest := lineage
	for i, b := range lineage {
		if c.atOrAbove(b.Number) == b {
			keep = c.index(b.Number) + 1
			rest = lineage[i+1:]
		}
	}
	if keep < len(c.blocks) {
		c.forks++
		c.unlinkedPolls++
	} else {
		c.unlinkedPolls = 0
	}
	c.blocks = append(c.blocks[:keep], rest...)
	if len(c.blocks) > maxBlocks {
		c.blocks = slices.Delete(c.blocks, 0, maxBlocks/8)
	}
}

// isLineage validates the blocks that another node has sent.
func isLineage(blocks []wire.Block) bool {
	for i, b := range blocks {
		if b.Hash == 0 || (i > 0 && b.Number <= blocks[i-1].Number) {
			return false
		}
	}
	return len(blocks) > 0 && len(blocks) <= wire.MaxLineage
}
