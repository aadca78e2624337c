package clients

import (
	"slices"
	"strings"
	"time"
)

const (
	latestTTL = 150 * time.Millisecond
	cacheTTL  = time.Second
	// headMemory is for how long a node keeps a head that no response repeats.
	headMemory = 5 * time.Second
)

// The promises that a read can break.
const (
	staleResult = "no node at the head gave this within latest_ttl, and no faulty backend gave it"
	longReuse   = "a faulty backend's reply is reused for too long"
	olderResult = "the result is older than a block that was seen through this node"
	lateHedge   = "a hedge won at an upstream that lacks a block that was seen through this node"
)

// judge applies the promises about results to a history.
type judge struct {
	*history
	followsChain bool // chain: evm
	bySerial     map[int]read
	byCall       map[*scriptedCall][]read
}

func newJudge(h *history, followsChain bool) *judge {
	j := &judge{h, followsChain, map[int]read{}, map[*scriptedCall][]read{}}
	for _, r := range h.reads {
		j.bySerial[r.serial] = r
		j.byCall[r.call] = append(j.byCall[r.call], r)
	}
	return j
}

// verdict is the promise that a read breaks, or "".
func (j *judge) verdict(r read) string {
	asked := j.flightStart(r)
	recent := span{asked.Add(-latestTTL), r.to}
	sources := j.faultySources(r)
	reusable := func(a answer) bool { return j.mayReuse(r, a, sources, asked) }
	if !j.isFresh(r, recent) && !slices.ContainsFunc(sources, reusable) {
		if len(sources) > 0 {
			return longReuse
		}
		return staleResult
	}
	seen := j.seenStep(r)
	if seen <= 0 || !j.isOlder(r, seen) {
		return ""
	}
	broken := olderResult
	for _, a := range sources {
		switch {
		case a.serial == r.serial && a.from == spareBackend && !j.failedOver(r):
			broken = lateHedge
		case a.serial == r.serial:
			return ""
		case r.call.block > oldBlocks && r.call.block <= heightAt(a.step) && r.call.block < heightAt(seen) && !a.at.Before(asked):
			// It was merged with a read that the provider got after the call's own block, so later blocks do not matter.
			return ""
		case a.step < seen || !reusable(a):
		case !a.at.Before(asked) || !namesHead(r.call.rpcCall):
			// The reply was given after the block. It was merged, or does not tell the node that it is old.
			return ""
		}
	}
	return broken
}

// flightStart is when the first of the reads was sent that r may have been merged with.
func (j *judge) flightStart(r read) time.Time {
	start := r.from
	for _, other := range j.byCall[r.call] {
		if other.reply == r.reply && other.from.Before(start) && other.to.After(r.from) {
			start = other.from
		}
	}
	return start
}

// isFresh reports whether a node at the head gave the reply recently. With chain: evm a late backend
// that names its head confirms that head, which is a faulty reply that counts for latest_ttl.
func (j *judge) isFresh(r read, recent span) bool {
	for step, reply := range r.call.replies {
		if reply == r.reply && j.wasHead(step, recent) {
			return true
		}
	}
	return slices.ContainsFunc(j.answers, func(a answer) bool {
		slow := !a.faulty && a.reply == r.reply && sameCall(a.call, r.call.rpcCall)
		confirms := j.followsChain && a.faulty && a.from != headBackend && namesHead(a.call) && r.call.replies[a.lateStep] == r.reply
		return (slow || confirms) && !a.at.After(recent.to) && !j.delivered(a).Before(recent.from)
	})
}

// delivered is the latest instant at which a node can have got an answer, whose lifetime begins then.
// For a node's own call that is unknown, so the node has to count from the request.
func (j *judge) delivered(a answer) time.Time {
	if cause := j.bySerial[a.serial]; cause.to.After(a.at) {
		return cause.to
	}
	return a.at
}

func namesHead(c rpcCall) bool {
	return c.Method == "eth_blockNumber" || (c.Method == "eth_getBlockByNumber" && strings.Contains(string(c.Params), "latest"))
}

// faultySources is the faulty answers to the same call that r may have got its reply from.
func (j *judge) faultySources(r read) (sources []answer) {
	for _, a := range j.answers {
		if !a.faulty || a.reply != r.reply || a.at.After(r.to) {
			continue
		}
		if sameCall(a.call, r.call.rpcCall) || (a.serial != 0 && sameCall(j.bySerial[a.serial].call.rpcCall, r.call.rpcCall)) {
			sources = append(sources, a)
		}
	}
	return sources
}

func sameCall(a, b rpcCall) bool {
	return a.Method == b.Method && strings.EqualFold(string(a.Params), string(b.Params))
}

// mayReuse reports whether the faulty answer a was still alive when r was asked.
func (j *judge) mayReuse(r read, a answer, agreeing []answer, asked time.Time) bool {
	age := asked.Sub(j.delivered(a))
	switch {
	case !a.at.Before(asked):
		return true
	case r.reply == nullReply && r.call.Method == "eth_getTransactionReceipt", strings.Contains(r.reply, "execution reverted"):
		return j.followsChain && (age <= latestTTL || j.lasted(a.step, asked.Add(-latestTTL))) && !j.sawTransaction(r, a)
	case r.reply == nullReply || !strings.HasPrefix(r.reply, `"result"`):
		return false
	case r.call.block == atLatest || r.call.block > heightAt(a.step)-finality:
		return age <= latestTTL
	}
	// What proves nothing about a final block lives on only if the response after its expiry agrees.
	confirmed := slices.ContainsFunc(agreeing, func(b answer) bool { return b.at.Sub(j.bySerial[a.serial].from) >= cacheTTL })
	return age <= cacheTTL || (j.followsChain && a.serial != 0 && confirmed)
}

// sawTransaction reports whether the node that got the null a had passed on the transaction's block before.
// Nobody expects it to remember the transactions of final blocks.
func (j *judge) sawTransaction(r read, a answer) bool {
	if r.reply != nullReply || a.serial == 0 || r.call.block <= heightAt(a.step)-finality {
		return false
	}
	cause, hash := j.bySerial[a.serial], strings.Trim(string(r.call.Params), "[]")
	return slices.ContainsFunc(j.reads, func(b read) bool {
		return b.node == cause.node && b.to.Before(cause.from) && b.call.Method == "eth_getBlockByNumber" &&
			b.reply == b.call.replies[a.step] && strings.Contains(b.reply, hash)
	})
}

// seenStep is the step of the highest block that had been seen through the node when r was sent.
func (j *judge) seenStep(r read) int {
	height := 0
	for _, s := range j.sightings {
		if s.node == r.node && s.to.Before(r.from) && r.to.Sub(s.from) < headMemory {
			height = max(height, s.height)
		}
	}
	return height - firstHeight
}

// isOlder reports whether only a node that lacks a block of the step seen gives the reply. A
// replaced block is not older: a higher number does not tell a node of the reorganisation.
func (j *judge) isOlder(r read, seen int) bool {
	older := r.reply == emptyReply && r.call.block > oldBlocks && r.call.block <= heightAt(seen)
	for step, reply := range r.call.replies {
		if reply != r.reply || step >= len(j.changes) || j.changes[step].from.After(r.to) {
			continue
		}
		lacks := r.call.block == atLatest || r.call.block > heightAt(step) || reply == nullReply
		if step >= seen || !lacks {
			return false
		}
		older = true
	}
	return older
}

// failedOver reports whether the main upstream failed for r.
func (j *judge) failedOver(r read) bool {
	return slices.ContainsFunc(j.answers, func(a answer) bool { return a.serial == r.serial && a.reply == outageReply })
}
