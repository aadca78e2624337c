package order

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"time"
)

const ethereumBlockTime = 12 * time.Second

// A chain makes a block at regular intervals. Its upstreams share it.
type chain struct {
	name      string    // for -trace
	start     time.Time // when the callers begin
	blockTime time.Duration
	base      int64         // the block of ten minutes before the start
	id        int64         // Nodes know the slots of chain 1, and not those of the others.
	skew      time.Duration // It is added to each timestamp, which looks like a wrong clock to the nodes.
	gossip    time.Duration // how long a transaction takes to the other upstreams

	mu   sync.Mutex // It also guards the upstreams.
	dice *rand.Rand
	pool []transaction // those of the only wallet, by nonce
}

type transaction struct {
	acceptedBy *upstream
	acceptedAt time.Time
}

func newChain(name string, start time.Time, blockTime time.Duration) *chain {
	c := &chain{name: name, start: start, blockTime: blockTime, base: 20_000_000, id: 0x2105, gossip: 3 * time.Second,
		dice: rand.New(rand.NewPCG(*seed, 1))}
	if blockTime == ethereumBlockTime {
		c.id = 1
	}
	return c
}

func (c *chain) baseTime() time.Time { return c.start.Add(-10 * time.Minute).Truncate(time.Second) }

// headAt is the newest block at an instant. A block appears a twelfth of the block time after its timestamp.
func (c *chain) headAt(at time.Time) int64 {
	return c.base + int64((at.Sub(c.baseTime())-c.blockTime/12)/c.blockTime)
}

func (c *chain) timestamp(block int64) int64 {
	return c.baseTime().Add(time.Duration(block-c.base)*c.blockTime + c.skew).Unix()
}

func hash(block int64) string { return fmt.Sprintf("0x%016x%032x%016x", block*7919, 0, block) }

func (c *chain) header(block int64) string {
	return fmt.Sprintf(`{"number":"%#x","hash":%q,"parentHash":%q,"timestamp":"%#x","transactions":[]}`,
		block, hash(block), hash(block-1), c.timestamp(block))
}

// resolve returns the block that a tag or a quantity names at an upstream with this head.
func resolve(tag string, head int64) int64 {
	switch tag {
	case "latest", "pending":
		return head
	case "safe", "finalized":
		return head - 64
	}
	block, _ := strconv.ParseInt(tag, 0, 64)
	return block
}

// nextNonce is the first nonce that no upstream has accepted.
func (c *chain) nextNonce() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return int64(len(c.pool))
}

// pendingNonce is the first nonce of which an upstream has not heard. It needs the lock.
func (c *chain) pendingNonce(u *upstream) int64 {
	for nonce, tx := range c.pool {
		if tx.acceptedBy != u && time.Since(tx.acceptedAt) < c.gossip {
			return int64(nonce)
		}
	}
	return int64(len(c.pool))
}

func (c *chain) tracef(format string, args ...any) {
	if *trace {
		fmt.Printf("%s at %v: %s\n", c.name, time.Since(c.start).Round(ms), fmt.Sprintf(format, args...))
	}
}
