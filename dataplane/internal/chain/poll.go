package chain

import (
	"math"

	"apiproxy.internal/shared/wire"
)

// This file decides when to poll. There are two kinds of poll:
//
//   - Steady polls come every interval while there is demand: requests that a confirmed head would let
//     the cache serve. Each such request buys one and a half intervals, up to three intervals ahead.
//     Polls begin when two intervals are bought and the demand has lasted for the warm-up.
//   - A single poll settles one question, such as which block is final.
//
// With the default latest_ttl of 2 s, the interval is 1.6 s. A request every 2 s buys 2.4 s, so polls begin
// with the third one. A request every 3 s never starts them.

const (
	// assumedBlockTime is how long a head is taken to last while nobody polls.
	assumedBlockTime = 12 * second
	// finalEvery is how often a poll also requests the finalized block.
	finalEvery = minute
	// minInterval bounds the rate of polls.
	minInterval = second / 20
	// hitsPerPoll is how many hits on final results pay for a poll that would notice a reset.
	hitsPerPoll = 20
	// burstTTLs is how long a burst of requests lasts at most, in multiples of latest_ttl.
	burstTTLs = 6
	// burstMemory is how long polls that ended soon delay the next ones.
	burstMemory = 10 * minute
)

// In a cluster, each node that wants polls claims the chain every claimEvery, and the leader chooses one.
const (
	claimEvery = second / 2
	// claimWait is how long a node waits for the first reply.
	claimWait = second / 10
	// yieldFor is how long a node leaves the polls to the chosen one, after each reply.
	yieldFor = 2 * second
	// relayUncertainty is by how much a relayed poll can seem older than it is: a little over one heartbeat.
	relayUncertainty = second / 16
)

// polling is the schedule of polls.
type polling struct {
	demandUntil     int64 // the time up to which requests have bought polls
	demandSince     int64 // since when they have done so without a gap
	steadySince     int64 // steady polls run from then
	steadyUntil     int64 // until then
	singlePollUntil int64 // a single poll is tried until then

	claimedAt  int64
	yieldUntil int64 // Until then another node polls, or the leader has not replied yet.

	pollRunning   bool
	lastPollAt    int64 // when this node last sent a poll, successful or not
	finalPolledAt int64 // the same for a successful one that requested the finalized block
	failures      int   // failed polls in a row

	savings // savings.go
	demand  // demand.go

	// latestInUseUntil is assumedBlockTime after the last repeated read at "latest".
	latestInUseUntil int64
	// finalHits counts the hits on final results since the last poll.
	finalHits int
	// backfillTo is a block whose hash repeated requests need. Each of them adds one to backfill, the
	// number of blocks that the next poll may request on its way there.
	backfillTo uint64
	backfill   int
	// inherited is the finalized block of a result that another node stored at inheritedAt; see
	// scheduleVerification. Results since verifiedSince need no such check.
	inherited                  wire.Block
	inheritedAt, verifiedSince int64
	// Nothing is pinned before pinAfter; see canPin. The next failure waits for pinPause.
	pinAfter, pinPause int64
}

// interval leaves a poll a fifth of latest_ttl to come back and reach the other nodes.
func (c *Chain) interval() int64 { return max(c.settings.LatestTTL/5*4, minInterval) }

// hasReasonToPoll reports whether steady polls or a single poll are requested.
func (c *Chain) hasReasonToPoll(now int64) bool {
	return c.settings.EVM && now < max(c.steadyUntil, c.singlePollUntil)
}

// wantsPoll is hasReasonToPoll outside the backoff after failures.
func (c *Chain) wantsPoll(now int64) bool {
	return c.hasReasonToPoll(now) && (c.failures == 0 || now >= c.retryAt())
}

// retryAt doubles the backoff with each failure, up to a minute.
func (c *Chain) retryAt() int64 {
	return c.lastPollAt + min(c.interval()<<min(c.failures-1, 10), minute)
}

// countDemand counts a request that a confirmed head saves, or would have saved, at all nodes.
func (c *Chain) countDemand(now, warmUp int64) {
	c.reportGain(now, warmUp)
	c.addDemand(now, warmUp)
}

// addDemand starts or extends steady polls for a request at any node.
func (c *Chain) addDemand(now, warmUp int64) {
	interval := c.interval()
	if now > c.demandUntil {
		c.demandSince = now
	}
	bought := c.discount(now, interval*3/2)
	c.demandUntil = min(max(c.demandUntil, now)+bought, now+3*interval)
	if now >= c.steadyUntil {
		isEnough := c.demandUntil-now >= 2*interval
		hasLasted := now-c.demandSince >= warmUp
		if !isEnough || !hasLasted {
			return
		}
		c.steadySince = now
	}
	c.prepareToPoll(now)
	c.steadyUntil = c.demandUntil
}

// warmUp is how long demand must last before steady polls begin. Polls that follow a short burst save
// nothing, and the first one makes the node request the results at "latest" again.
func (c *Chain) warmUp(now int64) int64 {
	usual := 2 * c.interval()
	burst := burstTTLs * c.settings.LatestTTL
	pause := now - c.steadyUntil
	switch {
	case c.steadyUntil == 0 || pause > burstMemory: // There were no polls lately.
		return usual
	case c.steadyUntil-c.steadySince < burst: // The last polls followed a mere burst.
		return burst
	case pause < burst: // Lasting demand has paused briefly.
		return 0
	}
	return usual
}

// countLatestDemand counts a read at "latest", which polls save only if it can be pinned.
func (c *Chain) countLatestDemand(now int64) {
	if now >= c.pinAfter && c.pollsMayKeepUp(now) {
		c.countDemand(now, c.warmUp(now))
	}
}

// countNegativeDemand counts a request that is always paid without polls. So they need no warm-up,
// unless the first one would end results at "latest" that are in use.
func (c *Chain) countNegativeDemand(now int64) {
	switch {
	case now >= c.latestInUseUntil:
		c.countDemand(now, 0)
	case c.pollsMayKeepUp(now):
		c.countDemand(now, c.warmUp(now))
	}
}

// pollsMayKeepUp reports false for a minute after blocks have come faster than polls.
func (c *Chain) pollsMayKeepUp(now int64) bool {
	return !c.blocksOutrunPolls() || now-c.polledAt > minute
}

// countBlockDemand counts a request for a block that is not known to be final. Polls help only if the
// result has a hash that they can reach from the head.
func (c *Chain) countBlockDemand(now int64, s Stamp) {
	if s.Number > c.final && now-c.polledAt > finalEvery {
		c.requestFinalityPoll(now)
	}
	nearest := c.atOrAbove(s.Number)
	isTooFar := nearest.Number > s.Number+reorgDepth
	pollsLoseTrack := c.unlinkedPolls >= fastChainPolls && now-c.polledAt <= minute
	if s.Anchor.Hash == 0 || isTooFar || pollsLoseTrack {
		return
	}
	c.countDemand(now, c.warmUp(now))
	if nearest.Number > s.Number {
		c.backfillTo = s.Number
		c.backfill = min(c.backfill+1, wire.MaxLineage-1)
	}
}

// countFinalHit has the chain polled now and then while all requests are hits, so that a reset is noticed.
func (c *Chain) countFinalHit(now int64) {
	c.finalHits++
	if c.finalHits >= hitsPerPoll && now-c.polledAt > finalEvery {
		c.requestFinalityPoll(now)
	}
}

// requestFinalityPoll is requestSinglePoll, unless this node has polled within finalEvery.
func (c *Chain) requestFinalityPoll(now int64) {
	if now-c.lastPollAt > finalEvery {
		c.requestSinglePoll(now)
	}
}

// requestSinglePoll has polls sent until one succeeds, for a few seconds at most.
func (c *Chain) requestSinglePoll(now int64) {
	c.prepareToPoll(now)
	c.singlePollUntil = now + 2*yieldFor
}

// prepareToPoll claims the chain at the leader and wakes the scheduler, unless polls are wanted already.
func (c *Chain) prepareToPoll(now int64) {
	if c.wantsPoll(now) {
		return
	}
	isClustered := c.set.requestReport != nil
	if isClustered && now-c.claimedAt > claimEvery {
		c.yieldUntil = max(c.yieldUntil, now+claimWait)
		c.set.requestReport()
	}
	c.set.signal()
}

// reschedulePoll wakes the scheduler, because a changed head makes the next poll due sooner.
func (c *Chain) reschedulePoll(now int64) {
	if c.wantsPoll(now) {
		c.set.signal()
	}
}

// dueAt is when this node polls next; math.MaxInt64 if it has no reason to.
func (c *Chain) dueAt(now int64) int64 {
	if c.pollRunning {
		return math.MaxInt64
	}
	if c.inherited.Hash != 0 { // The node that polls for the others does not know of that block.
		return c.lastPollAt + c.interval()
	}
	if !c.hasReasonToPoll(now) {
		return math.MaxInt64
	}
	if c.failures > 0 {
		return max(c.retryAt(), c.yieldUntil)
	}

	headIsConfirmed := c.head == c.polledHead() && c.confirmedAt != never
	pause := c.interval()
	if !headIsConfirmed && c.newHeadPolls == 0 { // Nothing is pinned until the new head's hash is known.
		pause = minInterval
	}
	due := max(max(c.lastPollAt, c.polledAt)+pause, c.yieldUntil)
	if c.set.requestReport != nil { // An earlier poll would seem to the other nodes to precede the unknown block.
		due = max(due, c.unknownBlockAt+relayUncertainty)
	}
	onlyWatchesHead := now >= c.singlePollUntil && c.backfill == 0
	if headIsConfirmed && onlyWatchesHead { // No block can come before the next slot.
		due = max(due, c.slotEnd(c.head))
	}
	return due
}
