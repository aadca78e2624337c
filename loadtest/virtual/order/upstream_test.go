package order

import (
	"net/http"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider/evm"
	"apiproxy.internal/loadtest/internal/scripted"
)

// costs are Alchemy's compute units. Other methods cost 20.
var costs = map[string]int{"eth_chainId": 0, blockNumber: 10, sendTransaction: 40}

// A fault is what an upstream does with a request.
type fault int

const (
	works fault = iota
	unavailable
	hangs
	isSlow
)

var unknownMethod = scripted.Error(http.StatusOK, -32601, "the method does not exist")

// An upstream is a node of a chain. The result of a read is the number of its newest block. Its
// fields need the chain's lock, which is held while its functions run.
type upstream struct {
	*e2e.Server
	chain *chain
	index int

	lag     func() time.Duration                    // how far it is behind the chain
	fault   func(scripted.Request) fault            // may be nil
	special func(evm.Call) (scripted.Outcome, bool) // It may replace the outcome of a call, and may be nil.

	socketsLast bool // Its faults spare the sockets that are open.

	bill     int
	executed map[string]int // by method
}

// newUpstreams starts an upstream for each lag.
func newUpstreams(t *testing.T, c *chain, lags ...time.Duration) []*upstream {
	upstreams := make([]*upstream, len(lags))
	for i, lag := range lags {
		u := &upstream{chain: c, index: i, executed: map[string]int{}, lag: func() time.Duration { return lag }}
		u.Server = e2e.NewServer(t, u.withSockets(scripted.Upstream(t, u.respond)))
		upstreams[i] = u
	}
	return upstreams
}

func (u *upstream) head() int64 { return u.chain.headAt(time.Now().Add(-u.lag())) }

func (u *upstream) latency() time.Duration {
	return 30*ms + time.Duration(u.chain.dice.Int64N(int64(30*ms)))
}

func (u *upstream) faultFor(q scripted.Request) fault {
	if u.fault == nil {
		return works
	}
	return u.fault(q)
}

// setFault replaces the fault while requests may arrive.
func (u *upstream) setFault(f func(scripted.Request) fault) {
	u.chain.mu.Lock()
	defer u.chain.mu.Unlock()
	u.fault = f
}

func outage(scripted.Request) fault { return unavailable }

// failing makes each n-th request with this method get 503.
func failing(method string, n int) func(scripted.Request) fault {
	count := 0
	return func(q scripted.Request) fault {
		if q.Calls[0].Method != method {
			return works
		}
		count++
		if count%n == 0 {
			return unavailable
		}
		return works
	}
}

func (u *upstream) count(method string) int {
	u.chain.mu.Lock()
	defer u.chain.mu.Unlock()
	return u.executed[method]
}

func (u *upstream) respond(q scripted.Request) (response scripted.Response) {
	u.chain.mu.Lock()
	defer u.chain.mu.Unlock()
	delay := u.latency()
	switch u.faultFor(q) {
	case works:
		response = q.Respond(delay, u.execute)
	case isSlow:
		response = q.Respond(delay+1500*ms, u.execute)
	case unavailable:
		response = scripted.Response{Status: http.StatusServiceUnavailable, Body: `{"message":"unavailable"}`, Delay: delay}
	case hangs:
		response = scripted.Response{Status: http.StatusGatewayTimeout, Delay: time.Minute}
	}
	if *trace {
		u.chain.tracef("    upstream %d gets %s %s: %d %.100s", u.index, q.Calls[0].Method, q.Calls[0].Params, response.Status, response.Body)
	}
	return response
}

func (u *upstream) execute(call evm.Call) scripted.Outcome {
	cost, isListed := costs[call.Method]
	if !isListed {
		cost = 20
	}
	u.bill += cost
	u.executed[call.Method]++
	if u.special != nil {
		if outcome, isSpecial := u.special(call); isSpecial {
			return outcome
		}
	}
	c, head := u.chain, u.head()
	switch {
	case call.Method == "eth_chainId":
		return scripted.Result(quantity(c.id))
	case call.Method == getBlock:
		return scripted.Result(c.header(resolve(param(call, 0), head)))
	case call.Method == getNonce && param(call, 1) == "pending":
		return scripted.Result(quantity(c.pendingNonce(u)))
	case call.Method == sendTransaction && nonceOf(call) == int64(len(c.pool)):
		c.pool = append(c.pool, transaction{u, time.Now()})
	}
	return scripted.Result(quantity(head))
}
