package order

import (
	"net/http"
	"sync"
	"time"

	"apiproxy.internal/loadtest/e2e"
)

// patience is how long a result may take and still count as served. A later one is judged all the same.
const patience = 10 * time.Second

// figures count calls.
type figures struct {
	sent, served int
	back         int // results from an older block than an earlier response
	usedNonces   int // pending nonces that an earlier transaction has used
}

func (f *figures) add(other figures) {
	f.sent += other.sent
	f.served += other.served
	f.back += other.back
	f.usedNonces += other.usedNonces
}

// A history is what callers have seen so far, and the judgment of it.
type history struct {
	figures
	newest int64
}

// judge counts a read whose request was sent when the callers had seen this block.
func (h *history) judge(block, seen int64) {
	h.newest = max(h.newest, block)
	if block < seen {
		h.back++
	}
}

// A route is a way to a node.
type route struct {
	node int
	send func(calls []call) []result
}

// callers send requests to one chain, and judge the results. They are safe for concurrent use.
type callers struct {
	chain  *chain
	client *e2e.Client
	urls   []string // one for each node
	header []string // names and values in turn

	mu     sync.Mutex
	all    history
	byNode [3]history // Each judges a node only by its own responses.
	took   []time.Duration
	paid   int64 // how many nonces are used, as far as responses have shown
}

// inTurn is HTTP to one node after the other.
func (c *callers) inTurn(turn int) route {
	node := turn % len(c.urls)
	return route{node, func(calls []call) []result {
		began := time.Now()
		answer, _ := c.client.Try(http.MethodPost, c.urls[node], encode(calls), append([]string{"Content-Type", "application/json"}, c.header...)...)
		if *trace {
			c.chain.tracef("node %d responds to %s after %v: %d %.300s", node, calls[0].method, time.Since(began).Round(ms), answer.Status, answer.Body)
		}
		return decode(answer.Body, len(calls))
	}}
}

// ask sends a request, and judges all results but those of transactions and pending nonces.
func (c *callers) ask(r route, calls ...call) []result {
	own := &c.byNode[r.node]
	c.mu.Lock()
	began, seen, seenThere := time.Now(), c.all.newest, own.newest
	c.mu.Unlock()

	results := r.send(calls)

	c.mu.Lock()
	defer c.mu.Unlock()
	c.took = append(c.took, time.Since(began))
	for i, call := range calls {
		c.all.sent++
		own.sent++
		block, isServed := results[i].number()
		if isServed && time.Since(began) <= patience {
			c.all.served++
			own.served++
		}
		if isServed && call.method != sendTransaction && call != readPending {
			c.all.judge(block, seen)
			own.judge(block, seenThere)
			if block < seen {
				c.chain.tracef("WRONG: %s at node %d is from block %#x, after %#x", call.method, r.node, block, seen)
			}
		}
	}
	return results
}

// pay sends a transaction, and then reads the nonce for the next one.
func (c *callers) pay(first, second route) {
	nonce := c.chain.nextNonce()
	if c.ask(first, payment(nonce))[0] != "" {
		c.judgeNonce(c.ask(second, readPending)[0], nonce)
	}
}

// payInBatch is pay as ethers does it, which batches the calls of one moment. The calls of a batch
// have no order, so its pending nonce is judged only by earlier transactions.
func (c *callers) payInBatch(first, second route) {
	nonce := c.chain.nextNonce()
	c.mu.Lock()
	paid := c.paid
	c.mu.Unlock()
	results := c.ask(first, payment(nonce), readPending, readHead, readBalance)
	c.judgeNonce(results[1], paid-1)
	if results[0] == "" {
		return
	}
	c.mu.Lock()
	c.paid = max(c.paid, nonce+1)
	c.mu.Unlock()
	c.judgeNonce(c.ask(second, readHead, readPending, readBalance)[1], nonce)
}

// notice takes note of a block that a node has pushed.
func (c *callers) notice(node int, block int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.all.newest = max(c.all.newest, block)
	c.byNode[node].newest = max(c.byNode[node].newest, block)
}

func (c *callers) judgeNonce(pending result, used int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if next, isServed := pending.number(); isServed && next <= used {
		c.all.usedNonces++
		c.chain.tracef("WRONG: the pending nonce is %d, after a transaction with %d", next, used)
	}
}
