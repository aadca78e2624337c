//go:build scorecard

package scorecard

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"net/http"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/seeded"
)

const (
	latency = 100 * ms
	// directTimeout equals the node's timeout for a response.
	directTimeout = 30 * time.Second
)

// cell is a row of the outages, named SETUP/SHAPE/FAILURE/DURATION/MAX_WAIT.
type cell struct {
	name, group   string
	setup         setup
	shape         shape
	failure       failure
	ends, maxWait time.Duration
	requests      []request
}

func allCells() (cells []*cell) {
	for _, s := range setups {
		for _, traffic := range s.grid.shapes {
			for _, f := range s.grid.failures {
				for _, duration := range s.grid.durations {
					cells = append(cells, newCells(s, traffic, f, duration)...)
				}
			}
		}
	}
	return cells
}

func checksum(text string) int { return int(crc32.ChecksumIEEE([]byte(text))) }

// newCells draws one outage, and returns a cell for each max_wait.
func newCells(s setup, traffic shape, f failure, duration time.Duration) (cells []*cell) {
	outage := fmt.Sprintf("%s/%s/%gs", traffic.name, f.name, duration.Seconds())
	dice := seeded.NewDice(*seed, checksum(outage))
	// A round duration would always end just before a probe.
	spread := min(duration/2, 30*time.Second)
	c := cell{setup: s, shape: traffic, failure: f, ends: duration - spread/2 + dice.UpTo(spread)}
	c.group = fmt.Sprintf("%s/%s/.*/%gs", s.name, traffic.name, duration.Seconds())
	for r := traffic.request(0, dice); r.at < c.ends+tail; r = traffic.request(len(c.requests), dice) {
		c.requests = append(c.requests, r)
	}
	if f.selective && c.hitsAll() {
		return nil
	}
	for _, maxWait := range maxWaits {
		variant := c
		variant.name = fmt.Sprintf("%s/%s/wait%g", s.name, outage, maxWait.Seconds())
		variant.maxWait = maxWait
		cells = append(cells, &variant)
	}
	return cells
}

func (c *cell) reads() int { return len(c.requests) * c.setup.readsPerRequest() }

func (c *cell) hitsAll() bool {
	for read := range c.reads() {
		if c.status(read, 0, 0) == http.StatusOK {
			return false
		}
	}
	return true
}

// status is the failing upstream's response to a read, given the number of its earlier attempts.
func (c *cell) status(read, earlier int, now time.Duration) int {
	r := c.requests[read/c.setup.readsPerRequest()]
	a := attempt{
		request:     r,
		isRetry:     earlier > 0,
		inFirstHalf: r.wallet%c.shape.wallets < c.shape.wallets/2,
		luck:        seeded.NewDice(int(c.ends), read<<8+earlier).IntN(100),
	}
	lasts := now < c.ends || (c.failure.breaksWallet && r.wallet == 0)
	if now >= 0 && lasts && c.failure.hits(a) {
		return c.failure.status
	}
	return http.StatusOK
}

// direct calculates the figures of the same callers without a proxy, and so without a spare.
func (c *cell) direct() figures {
	f := figures{"reads": float64(c.reads())}
	now := c.requests[0].at
	for n, r := range c.requests {
		if c.shape.name != job {
			now = r.at
		}
		began := now
		lost := c.setup.readsPerRequest()
		for try := 0; try <= c.setup.retries && lost > 0; try++ {
			now += retryPause(try)
			var took time.Duration
			lost, took = c.sendDirectly(f, n, try, now)
			now += took
		}
		f["direct_lost"] += float64(lost)
		f["direct_waited"] += (now - began).Seconds()
	}
	return f
}

func (c *cell) sendDirectly(f figures, n, try int, now time.Duration) (lost int, took time.Duration) {
	reads := c.setup.readsPerRequest()
	took = latency
	for i := range reads {
		status := c.status(n*reads+i, try, now)
		switch status {
		case refuses:
			return reads, 2 * e2e.LinkDelay
		case hangs:
			took = cmp.Or(c.setup.timeout, directTimeout)
		}
		f["direct_attempts"]++
		if status != http.StatusOK {
			f["direct_failed"]++
			lost++
		}
	}
	return lost, took
}
