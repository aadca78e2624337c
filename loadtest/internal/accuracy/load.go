package accuracy

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/valyala/fasthttp"

	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/loadtest/internal/arrival"
	"apiproxy.internal/loadtest/internal/rig"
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
	// A load with a pause empties the bucket for leadIn, and comes back so much higher.
	leadIn     = time.Duration(arrival.LeadIn)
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
	random *rand.Rand
}

func newLoad(kind string, rate float64, length time.Duration, seed uint64) *load {
	return &load{kind: kind, rate: rate, length: length, random: rand.New(rand.NewPCG(seed, 5))}
}

// schedule spreads the requests over as many nodes as there are at each of them.
func (l *load) schedule(nodes func() int) rig.Schedule {
	return func(yield func(rig.Request) bool) {
		arrivals := arrival.New(arrival.Pattern{
			Load: simName(l.kind), Rate: l.rate, Demand: 1, Peak: peakFactor, Length: int64(l.length), Pause: int64(l.pause),
		}, l.random, nodes)
		for {
			at, node, ok := arrivals.Next()
			if !ok || !yield(rig.Request{At: time.Duration(at), Node: node}) {
				return
			}
		}
	}
}

// client speaks to one node.
type client struct {
	process *rig.Server
	http    *fasthttp.HostClient
}

// balancer spreads the load over the nodes that it knows, as the one in front of
// a cluster does.
type balancer struct {
	mu      sync.Mutex
	clients []*client
}

func (b *balancer) add(p *rig.Server) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.clients = append(b.clients, &client{p, &fasthttp.HostClient{
		Addr: p.Addr, MaxConns: maxOpen, ReadTimeout: 15 * time.Second, WriteTimeout: 15 * time.Second,
		MaxIdemponentCallAttempts: 1, NoDefaultUserAgentHeader: true, DisablePathNormalizing: true,
	}})
}

func (b *balancer) remove(p *rig.Server) {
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

// size is how many nodes there are now.
func (b *balancer) size() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.clients)
}

// choose is a node of the load, or another one if that was just removed; nil if there is none.
func (b *balancer) choose(node int) *client {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.clients) == 0 {
		return nil
	}
	return b.clients[node%len(b.clients)]
}

// request is one that was sent.
type request struct {
	at     int64 // unix nanoseconds
	status int   // 0 = no answer
}

// trace is what the clients saw.
type trace struct {
	requests     []request // by time
	unsent, late int
}

var errNoNode = errors.New("the balancer has no node")

// drive sends a load and waits for all answers.
func drive(ctx context.Context, b *balancer, l *load, p fakeprovider.Provider) (t trace) {
	results := rig.Load{Schedule: l.schedule(b.size), MaxOpen: maxOpen, Send: func(r rig.Request) rig.Response {
		if to := b.choose(r.Node); to != nil {
			return to.send(p, r.Number)
		}
		return rig.Response{Err: errNoNode}
	}}.Run(ctx)
	for _, r := range results {
		if errors.Is(r.Err, errNoNode) {
			t.unsent++
			continue
		}
		if r.Queued {
			t.late++
		}
		t.requests = append(t.requests, request{at: r.Sent.UnixNano(), status: r.Status})
	}
	return t
}

// send asks a node once. The number n makes each request differ from the others.
func (c *client) send(p fakeprovider.Provider, n int) rig.Response {
	req, resp := fasthttp.AcquireRequest(), fasthttp.AcquireResponse()
	defer fasthttp.ReleaseRequest(req)
	defer fasthttp.ReleaseResponse(resp)
	req.SetRequestURI("http://" + c.process.Addr + "/" + p.String() + "/test?n=" + strconv.Itoa(n))
	if err := c.http.Do(req, resp); err != nil {
		return rig.Response{Err: err}
	}
	return rig.Response{Status: resp.StatusCode()}
}
