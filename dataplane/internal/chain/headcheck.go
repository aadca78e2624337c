package chain

import (
	"time"

	"apiproxy.internal/dataplane/internal/codec/jsonrpc"
)

// headCheckEvery bounds how often CheckBlock requests the head of one upstream.
const headCheckEvery = second

// HeadCheckTimeout is how long after the start of a check requests wait for the head.
const HeadCheckTimeout = 3 * time.Second

// headCheck is the state of those requests for one upstream.
type headCheck struct {
	done      chan struct{} // It is nil unless a request is scheduled or running.
	notBefore int64
	deadline  int64
	wanted    uint64 // the block for which the last request was sent
	succeeded bool   // It is false while a request runs.
	failed    bool   // The last request that has ended got no height.
}

// HasBlock reports whether an upstream has named that block or a later one.
func (c *Chain) HasBlock(name string, number uint64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.upstream(name).height >= number
}

// HasReportedHead reports whether the last CheckBlock has got a height from an upstream.
func (c *Chain) HasReportedHead(name string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.upstream(name).headCheck.succeeded
}

// WasJustLevel reports whether a CheckBlock has found its block at an upstream, and the next one is not due yet.
func (c *Chain) WasJustLevel(now int64, name string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	u := c.upstream(name)
	return u.headCheck.succeeded && now < u.headCheck.notBefore && u.height >= u.headCheck.wanted
}

// FailsHeadChecks reports whether the last CheckBlock that has ended got no height from an upstream, or the
// running one is overdue.
func (c *Chain) FailsHeadChecks(now int64, name string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	check := &c.upstream(name).headCheck
	return check.failed || (check.done != nil && now >= check.deadline)
}

// HighestHead is the newest block that a caller can have been told of, by any node.
func (c *Chain) HighestHead(now int64) uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.highestHead(now)
}

// NamedElsewhere is the highest block that a caller can have got from another upstream than this one.
func (c *Chain) NamedElsewhere(now int64, name string) (number uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.isSpare(name) {
		return c.highestHead(now)
	}
	for other, u := range c.byName {
		// A spare's height may be false, and no response corrects it while the spare is unused.
		if other != name && now-u.namedAt <= minute {
			number = max(number, u.height)
		}
	}
	return number
}

// CheckBlock requests the head of an upstream that is not known to have a block. The channel is
// closed when HasBlock is up to date. It is nil if there is nothing to wait for. Nobody waits beyond the deadline.
func (c *Chain) CheckBlock(clock func() int64, sleep func(time.Duration), source Source, name string, number uint64) (done <-chan struct{}, deadline int64) {
	return c.checkBlock(clock, sleep, source, name, number, false)
}

// CheckBlockAgain is CheckBlock, but also schedules a request if the last one has just found the upstream behind.
func (c *Chain) CheckBlockAgain(clock func() int64, sleep func(time.Duration), source Source, name string, number uint64) (done <-chan struct{}) {
	done, _ = c.checkBlock(clock, sleep, source, name, number, true)
	return done
}

func (c *Chain) checkBlock(clock func() int64, sleep func(time.Duration), source Source, name string, number uint64, insists bool) (done <-chan struct{}, deadline int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	u := c.upstream(name)
	check := &u.headCheck
	if u.height >= number {
		return nil, 0
	}
	pause := max(check.notBefore-clock(), 0)
	justFoundBehind := pause > 0 && u.height < check.wanted && check.wanted <= number
	if check.done != nil || (justFoundBehind && !insists) {
		return check.done, check.deadline
	}
	start := clock() + pause
	*check = headCheck{
		done: make(chan struct{}), notBefore: start + headCheckEvery, deadline: start + int64(HeadCheckTimeout), wanted: number, failed: check.failed,
	}
	known := c.highestHead(clock())
	go func() {
		sleep(time.Duration(pause))
		height := c.requestHead(source, name)
		c.mu.Lock()
		defer c.mu.Unlock()
		check.succeeded, check.failed = height != 0, height == 0
		if check.succeeded {
			c.noteHeight(clock(), name, height, height < known)
		}
		close(check.done)
		check.done = nil
	}()
	return check.done, check.deadline
}

// requestHead returns the height of an upstream, or 0 if the request fails.
func (c *Chain) requestHead(source Source, name string) uint64 {
	c.mu.Lock()
	request := c.request("eth_blockNumber", "[]")
	c.mu.Unlock()
	request.Upstream = name
	return jsonrpc.Quantity(c.set.send(source, request).Result)
}
