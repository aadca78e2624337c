package chain

import (
	"math"

	"apiproxy.internal/dataplane/internal/codec/jsonrpc"
	"apiproxy.internal/shared/wire"
)

// Some chains make a block only at the start of a slot, and give it that time as its timestamp. No
// poll can find a new head before the next slot, so the head stays confirmed until then.

// slotSeconds has the chains with fixed slots of at least 5 s, by chain id.
var slotSeconds = map[uint64]int64{
	1:        12, // Ethereum
	17000:    12, // Holesky
	560048:   12, // Hoodi
	11155111: 12, // Sepolia
	100:      5,  // Gnosis
	10200:    5,  // Chiado
}

const (
	// defaultLatestTTL is the only latest_ttl with which slots count. Any other is the operator's choice.
	defaultLatestTTL = 2 * second
	// clockMargin is how far the node's clock may be behind without delaying a block beyond latest_ttl.
	// Until the clock is known to be that good, a head ends so much earlier. The next request then
	// either finds the same head, or a block from the future.
	clockMargin = defaultLatestTTL
	// slotMemory is how long the clock counts as good, or a timestamp as a contradiction.
	slotMemory = 10 * minute
)

// slots is what the node knows of the chain's timing.
type slots struct {
	length          int64 // in seconds; 0 = the chain is not known to have slots
	idChecked       bool
	polledFor       bool  // see lookForSlots
	ignoredTo       int64 // after a contradiction
	trustedTo       int64 // see clockMargin
	wallClockOffset int64 // see View.Epoch

	// newest is the highest block whose timestamp is known. It was first requested at firstAt.
	newest  timedBlock
	firstAt int64
	// sure is false after endLatest, until a response names newest as the head again.
	sure bool
	// gap is the distance between the last two different blocks.
	gap gap
}

type timedBlock struct {
	wire.Block
	timestamp int64 // in seconds
}

type gap struct{ blocks, seconds int64 }

// fits reports whether each block can have had a slot of its own. Slots may be missed.
func (g gap) fits(length int64) bool {
	return g.blocks > 0 && g.seconds%length == 0 && g.seconds >= g.blocks*length
}

// note takes the timestamp of a block that was requested at sent.
func (s *slots) note(now, sent int64, e jsonrpc.Evidence, isHead bool) {
	if e.Timestamp == 0 || e.Hash == 0 || s.wallClockOffset == 0 {
		return
	}
	b := timedBlock{wire.Block{Number: e.Number, Hash: e.Hash}, e.Timestamp}
	contradicts := b.timestamp > (s.wallClockOffset+now)/second
	if s.newest.Hash != 0 && b.Number != s.newest.Number {
		s.gap = gap{int64(b.Number - s.newest.Number), b.timestamp - s.newest.timestamp}
		if s.gap.blocks < 0 {
			s.gap = gap{-s.gap.blocks, -s.gap.seconds}
		}
		contradicts = contradicts || (s.length > 0 && !s.gap.fits(s.length))
	}
	if contradicts {
		s.ignoredTo = now + slotMemory
	}
	if isHead && s.length > 0 && b == s.newest && sent >= s.nextSlot()-clockMargin {
		s.trustedTo = now + slotMemory
	}
	if b.Number > s.newest.Number {
		s.firstAt = sent
	}
	if b.Number >= s.newest.Number {
		s.newest, s.sure = b, isHead
	}
}

// slotEnd is until when no block can follow a head; never if that is not known.
func (c *Chain) slotEnd(head wire.Block) int64 {
	s := &c.slots
	if !c.usesSlots() || s.length == 0 || !s.sure || head != s.newest.Block || s.firstAt < s.ignoredTo {
		return never
	}
	if s.firstAt > s.trustedTo {
		return s.nextSlot() - clockMargin
	}
	return s.nextSlot()
}

// nextSlot is when the slot after that of newest begins, and at most one slot after newest was requested.
func (s *slots) nextSlot() int64 {
	return min(s.newest.timestamp*second-s.wallClockOffset, s.firstAt) + s.length*second
}

func (c *Chain) usesSlots() bool { return c.settings.EVM && c.settings.LatestTTL == defaultLatestTTL }

// confirmedUntil is until when the last poll, or the slot of its head, vouches for that head.
func (c *Chain) confirmedUntil() int64 {
	if c.confirmedAt == never {
		return never
	}
	return max(c.confirmedAt+c.settings.LatestTTL, c.slotEnd(c.polledHead()))
}

// lookForSlots follows a request that a slot would have saved. It has the chain polled once.
func (c *Chain) lookForSlots(now int64) {
	if s := &c.slots; c.usesSlots() && s.sure && s.newest.Block == c.head && !s.idChecked && !s.polledFor {
		s.polledFor = true
		c.requestFinalityPoll(now)
	}
}

// followSlots takes the timestamps that a poll has found. Once they look like slots, it requests the
// chain id, because a development chain with the same spacing may make a block at any time.
func (c *Chain) followSlots(now, sent int64, t *pollRun, final, head jsonrpc.Evidence, epoch int64) {
	c.mu.Lock()
	s := &c.slots
	s.wallClockOffset = epoch
	s.note(now, sent, final, false)
	s.note(now, sent, head, true)
	due := false
	for _, length := range slotSeconds {
		due = due || (c.usesSlots() && !s.idChecked && s.gap.fits(length))
	}
	request := c.request("eth_chainId", "[]")
	c.mu.Unlock()
	if !due {
		return
	}
	response := c.set.send(t.source, request)
	c.mu.Lock()
	defer c.mu.Unlock()
	s.idChecked = response.OK
	if length := slotSeconds[jsonrpc.Quantity(response.Result)]; length > 0 && s.gap.fits(length) {
		s.length = length
	}
}

// addSlots adds to the news of a poll what other nodes need to keep its head confirmed.
func (c *Chain) addSlots(news *wire.ChainNews) {
	if c.slotEnd(c.polledHead()) != never {
		news.Slot, news.Timestamp = c.slots.length, c.slots.newest.timestamp
	}
}

// receiveHead takes the timestamp of a new head that another node has seen. News of a known head may
// be late, so it neither sets sure nor vouches for the clock.
func (s *slots) receiveHead(now, sent int64, n wire.ChainNews) {
	if n.Seen.Number > s.newest.Number && n.Timestamp > 0 && n.Timestamp < math.MaxInt64/second {
		s.note(now, sent, jsonrpc.Evidence{Number: n.Seen.Number, Hash: n.Seen.Hash, Timestamp: n.Timestamp}, true)
	}
}

func (c *Chain) receiveSlots(now, sent int64, n wire.ChainNews) {
	const longestSlot = 60
	if n.Slot <= 0 || n.Slot > longestSlot || n.Timestamp <= 0 {
		return
	}
	head := n.Lineage[len(n.Lineage)-1]
	c.slots.length, c.slots.idChecked = n.Slot, true
	c.slots.note(now, sent, jsonrpc.Evidence{Number: head.Number, Hash: head.Hash, Timestamp: n.Timestamp}, true)
}
