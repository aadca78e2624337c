package chain

import (
	"time"

	"apiproxy.internal/dataplane/internal/codec/jsonrpc"
)

// A used nonce proves a block without naming it. So one upstream can have the highest known block and still lack
// that of a nonce which another has shown. The doubt ends when that other one reports its head. It may be down, so
// the doubt also ends for an upstream whose newest block is too young for any later one to have shown the nonce.

// MayLackNonce reports whether an upstream may lack a mined transaction of which a caller knew, from another
// upstream, at the instant asOf.
func (c *Chain) MayLackNonce(asOf int64, name string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mayLackNonce(asOf, name)
}

func (c *Chain) mayLackNonce(asOf int64, name string) bool {
	for other, shownAt := range c.unnumbered {
		if !c.isSame(other, name) && asOf-shownAt < formerHeadTimeout && min(shownAt, asOf) >= c.upstream(name).completeUntil {
			return true
		}
	}
	return false
}

// isSame reports whether a key of unnumbered stands for the upstream with that name.
func (c *Chain) isSame(key, name string) bool { return key == name || (key == "" && !c.isSpare(name)) }

// CheckBlockTime requests the newest block of an upstream, at most once in headCheckEvery. The channel is closed
// when MayLackNonce is up to date.
func (c *Chain) CheckBlockTime(clock func() int64, sleep func(time.Duration), source Source, name string) <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	u := c.upstream(name)
	check := &u.timeCheck
	if check.done != nil {
		return check.done
	}
	pause := max(check.notBefore-clock(), 0)
	check.done, check.notBefore = make(chan struct{}), clock()+pause+headCheckEvery
	run, slot := pollRun{chain: c, source: source, request: c.request("eth_getBlockByNumber", "")}, slotSeconds[u.chainID]
	run.request.Upstream = name
	go func() {
		sleep(time.Duration(pause))
		until := run.nextBlockTime(clock, slot)
		c.mu.Lock()
		defer c.mu.Unlock()
		u.completeUntil, check.failed = max(u.completeUntil, until), until == never
		close(check.done)
		check.done = nil
	}()
	return check.done
}

// FailsTimeChecks reports whether the last CheckBlockTime that has ended got no credible timestamp.
func (c *Chain) FailsTimeChecks(name string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.upstream(name).timeCheck.failed
}

// nextBlockTime is the instant before which no block can have followed the upstream's newest one; never if that is
// unknown. slot is in seconds, and 0 unless the chain's id is that of a chain with slots.
func (t *pollRun) nextBlockTime(clock func() int64, slot int64) int64 {
	head, response := t.fetch("latest")
	// A block from the future shows that its timestamp or the node's clock is wrong.
	if head.Timestamp <= 0 || response.Epoch == 0 || head.Timestamp > (response.Epoch+clock()+clockMargin)/second {
		return never
	}
	at := head.Timestamp*second - response.Epoch
	if slot > 0 && isSlotAfter(t.numbered(head.Number-1), head, slot) { // A development chain may have the same id.
		at += slot * second
	}
	return at
}

func isSlotAfter(parent, block jsonrpc.Evidence, slot int64) bool {
	return parent.Timestamp > 0 && gap{1, block.Timestamp - parent.Timestamp}.fits(slot)
}

// noteOwnNonce follows a risen or first nonce in a response to this node. It returns the upstream's name for the
// news, which other nodes need only to judge a spare.
func (c *Chain) noteOwnNonce(now int64, upstream string) string {
	if len(c.settings.Upstreams) == 0 {
		return ""
	}
	c.unnumbered[upstream] = now
	return upstream
}

// numberNonces follows an upstream's head, which includes the nonces that it had shown when the request was sent.
func (c *Chain) numberNonces(sent int64, name string) {
	for other, shownAt := range c.unnumbered {
		if c.isSame(other, name) && shownAt <= sent {
			delete(c.unnumbered, other)
		}
	}
}
