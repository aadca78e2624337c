package accuracy

import (
	"context"
	"math/rand/v2"
	"slices"
	"sort"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/valyala/fasthttp"

	"apiproxy.internal/loadtest/fakeprovider"
)

// Loads are how requests arrive: a Poisson process over the nodes.
//
// uniform: all nodes alike. zipf: node i gets 1/i. flapping: each second 80 % of
// the load jumps to a random fifth of the nodes. bursty: half of it comes as 50 ms
// spikes on one random node, every half second. shift: half way through the whole
// load moves from the first half of the nodes to the second. one: after
// leadIn the whole load moves to a node that had none. hop: each second it moves to the
// next node.
var Loads = []string{"uniform", "zipf", "flapping", "bursty"}

const (
	flapEvery  = time.Second
	spikeEvery = time.Second / 2
	spikeTime  = 50 * time.Millisecond
	// A load with a pause empties the bucket for leadIn, and comes back so much higher.
	leadIn     = 3 * time.Second
	peakFactor = 2.5
	// maxOpen bounds the requests in flight. What would be beyond waits, and is
	// counted: a figure with many of those says nothing.
	maxOpen = 4000
)

// load is the order in which requests come.
type load struct {
	kind   string
	rate   float64 // requests per second
	length time.Duration
	pause  time.Duration // without requests after leadIn; 0 = none
	calls  int           // so many at once, instead of a rate
	random *rand.Rand

	next   time.Duration // of the newest ordinary request
	held   bool          // it was not given out yet
	jump   time.Duration
	spike  time.Duration
	spikes []time.Duration
	target int // of the spike, in thousandths of the nodes

	nodes   int
	hot     []int
	moved   bool
	weights []float64 // cumulative
}

func newLoad(kind string, rate float64, length time.Duration, seed uint64) *load {
	return &load{kind: kind, rate: rate, length: length, random: rand.New(rand.NewPCG(seed, 5)), jump: flapEvery, spike: spikeEvery}
}

// request is when the next one comes, and whether it belongs to a spike.
func (l *load) request() (at time.Duration, spike, ok bool) {
	if l.rate == 0 {
		l.calls--
		return 0, false, l.calls >= 0
	}
	rate := l.rate
	if l.kind == "bursty" {
		rate /= 2
	}
	if !l.held {
		l.next += time.Duration(l.random.ExpFloat64() / rate * float64(time.Second))
		l.held = true
	}
	if l.pause > 0 && l.next >= leadIn {
		l.next, l.rate, l.pause = leadIn+l.pause, l.rate*peakFactor, 0
	}
	if l.kind == "bursty" && l.next >= l.spike && len(l.spikes) == 0 {
		l.target = l.random.IntN(1000)
		for range int(l.rate / 2 * spikeEvery.Seconds()) {
			l.spikes = append(l.spikes, l.spike+time.Duration(l.random.Int64N(int64(spikeTime))))
		}
		slices.Sort(l.spikes)
		l.spike += spikeEvery
	}
	if len(l.spikes) > 0 && l.spikes[0] <= l.next {
		at, l.spikes = l.spikes[0], l.spikes[1:]
		return at, true, at < l.length
	}
	l.held = false
	return l.next, false, l.next < l.length
}

// pick chooses among so many nodes.
func (l *load) pick(at time.Duration, spike bool, nodes int) int {
	switch {
	case spike:
		return l.target * nodes / 1000
	case l.kind == "hop":
		return int(at/time.Second) % nodes
	case l.kind == "one" && at >= leadIn:
		return nodes - 1
	case l.kind == "one":
		return l.random.IntN(nodes - 1)
	}
	moved := l.kind == "shift" && at >= l.length/2
	if nodes != l.nodes || moved != l.moved || l.kind == "flapping" && at >= l.jump {
		if l.kind == "flapping" && at >= l.jump {
			l.hot = l.random.Perm(nodes)[:max(nodes/5, 1)]
			l.jump += flapEvery
		}
		l.moved = moved
		l.weigh(nodes)
	}
	return sort.SearchFloat64s(l.weights, l.random.Float64()*l.weights[nodes-1])
}

func (l *load) weigh(nodes int) {
	l.nodes, l.weights = nodes, make([]float64, nodes)
	sum := 0.0
	for i := range l.weights {
		x := 1.0
		switch {
		case l.kind == "zipf":
			x = 1 / float64(i+1)
		case slices.Contains(l.hot, i):
			x += 4 * float64(nodes) / float64(len(l.hot))
		case l.kind == "shift" && (i < nodes/2) == l.moved:
			x = 0
		}
		sum += x
		l.weights[i] = sum
	}
}

// client speaks to one node.
type client struct {
	node    int // its place in the balancer when it was added
	process *process
	http    *fasthttp.HostClient
}

// balancer spreads the load over the nodes that it knows, as the one in front of
// a cluster does.
type balancer struct {
	mu      sync.Mutex
	clients []*client
}

func (b *balancer) add(p *process) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.clients = append(b.clients, &client{len(b.clients), p, &fasthttp.HostClient{
		Addr: p.addr, MaxConns: maxOpen, ReadTimeout: 15 * time.Second, WriteTimeout: 15 * time.Second,
		MaxIdemponentCallAttempts: 1, NoDefaultUserAgentHeader: true, DisablePathNormalizing: true,
	}})
}

func (b *balancer) remove(p *process) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.clients = slices.DeleteFunc(b.clients, func(c *client) bool {
		if c.process != p {
			return false
		}
		c.http.CloseIdleConnections()
		return true
	})
}

// close ends the connections to all nodes.
func (b *balancer) close() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, c := range b.clients {
		c.http.CloseIdleConnections()
	}
}

// choose gives the load the nodes there are now.
func (b *balancer) choose(l *load, at time.Duration, spike bool) *client {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.clients) == 0 {
		return nil
	}
	return b.clients[l.pick(at, spike, len(b.clients))]
}

// request is one that was sent.
type request struct {
	n      int   // its number
	at     int64 // unix nanoseconds
	status int   // 0 = no answer
	node   int
	took   time.Duration
}

// trace is what the clients saw.
type trace struct {
	requests     []request // by time
	unsent, late int
}

// drive sends a load and waits for all answers.
func drive(ctx context.Context, b *balancer, l *load, what call) trace {
	var (
		t       trace
		mu      sync.Mutex
		flights sync.WaitGroup
		open    = make(chan struct{}, maxOpen)
	)
	begin := time.Now()
	for n := 0; ctx.Err() == nil; n++ {
		at, spike, ok := l.request()
		if !ok {
			break
		}
		if wait := at - time.Since(begin); wait > 0 {
			pause(ctx, wait)
		}
		to := b.choose(l, at, spike)
		if to == nil {
			t.unsent++
			continue
		}
		select {
		case open <- struct{}{}:
		default:
			t.late++
			open <- struct{}{}
		}
		flights.Go(func() {
			r := to.send(what, n)
			r.n = n
			<-open
			mu.Lock()
			t.requests = append(t.requests, r)
			mu.Unlock()
		})
	}
	flights.Wait()
	slices.SortFunc(t.requests, func(a, b request) int { return int(a.at - b.at) })
	return t
}

// call is a kind of request. Its number replaces {n}, so that no two are equal.
type call struct {
	target  string
	body    string // JSON that is posted; "" = a GET
	maxWait string // X-Proxy-Max-Wait; "" = none
}

// testCall is the request that every fake provider serves.
func testCall(p fakeprovider.Provider) call { return call{target: "/" + p.String() + "/test?n={n}"} }

// send asks a node once.
func (c *client) send(what call, n int) request {
	req, resp := fasthttp.AcquireRequest(), fasthttp.AcquireResponse()
	defer fasthttp.ReleaseRequest(req)
	defer fasthttp.ReleaseResponse(resp)
	number := strconv.Itoa(n)
	req.SetRequestURI("http://" + c.process.addr + strings.ReplaceAll(what.target, "{n}", number))
	if what.body != "" {
		req.Header.SetMethod(fasthttp.MethodPost)
		req.Header.SetContentType("application/json")
		req.SetBodyString(strings.ReplaceAll(what.body, "{n}", number))
	}
	if what.maxWait != "" {
		req.Header.Set("X-Proxy-Max-Wait", what.maxWait)
	}
	begin := time.Now()
	r := request{at: begin.UnixNano(), node: c.node}
	if err := c.http.Do(req, resp); err == nil {
		r.status = resp.StatusCode()
	}
	r.took = time.Since(begin)
	return r
}
