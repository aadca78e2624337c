package node

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/dataplane/node"
	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/testkit/porttest"
)

// A rolling restart behind a balancer that looks at /ready every 50 ms: two nodes,
// each stopped gracefully and started anew on its port, twice, under 300 requests a
// second. No request may fail, and none is sent twice. The promise is for a balancer that
// notices within the node's drain delay; where this machine was too slow for that, the
// restart shows nothing and is repeated with twice the delay.
func TestRollingRestartLosesNothing(t *testing.T) {
	options := make([]node.Options, 2)
	b := start(t, len(options), openLimits, func(o *cluster.Options) {
		o.Node = func(i int, o *node.Options) {
			o.Listen, o.DrainDelay = porttest.Addr(t), 500*time.Millisecond
			options[i] = *o
		}
	})
	// Answers take a while, so that each stop finds requests in flight.
	b.Fault(fakeprovider.Fault{Latency: "20ms"})
	lb := newBalancer(b)
	defer lb.close()
	lb.await(0, true)
	lb.await(1, true)

	arrived := func() int64 {
		return b.Provider.Stats(fakeprovider.Zerion).Arrivals + b.Provider.Stats(fakeprovider.Alchemy).Arrivals
	}
	for restart := 0; restart < 4; {
		i, before := restart%2, arrived()
		stopLoad := lb.load(300)
		b.Eventually("traffic", func() bool { return lb.sent.Load() > 20 })
		inTime := lb.restart(i, b.Cluster.Cluster, &options[i])
		sent, failed := stopLoad()
		t.Logf("restart of node %d: %d requests, %d failed; the balancer noticed in time: %v", i+1, sent, len(failed), inTime)
		if !inTime {
			options[i].DrainDelay *= 2
			continue
		}
		restart++
		if len(failed) > 0 {
			t.Errorf("%d of %d requests failed, such as: %s", len(failed), sent, failed[0])
		}
		if n := arrived() - before; n != sent {
			t.Errorf("%d requests were sent, %d arrived", sent, n)
		}
	}
}

// restart stops node i and starts it again. It reports whether, when the node closed its
// port, the balancer had taken it out and had all answers from it.
func (lb *balancer) restart(i int, c *cluster.Cluster, o *node.Options) (inTime bool) {
	lb.T.Helper()
	closes := time.Now().Add(o.DrainDelay)
	noticed := make(chan time.Time, 1)
	go func() {
		for lb.backends[i].inUse() {
			<-time.After(time.Millisecond)
		}
		noticed <- time.Now()
	}()
	if err := c.Nodes[i].Stop(context.Background()); err != nil {
		lb.T.Errorf("stop: %v", err)
	}
	inTime = (<-noticed).Before(closes)
	n, err := node.New(*o)
	if err != nil {
		lb.T.Fatal(err)
	}
	c.Nodes[i] = n // for Stop at the end
	if err := n.Start(); err != nil {
		lb.T.Fatal(err)
	}
	lb.await(i, true)
	return inTime
}

// balancer spreads requests over the nodes that say that they are ready. It is
// written on bare connections because net/http would send some requests again
// without a word.
type balancer struct {
	*bench
	backends    []*backend
	sent        atomic.Int64
	stopPolling context.CancelFunc
	polling     sync.WaitGroup
}

type backend struct {
	addr  string
	mu    sync.Mutex // guards the fields below
	ready bool
	busy  int // requests under way
	idle  []*clientConn
}

type clientConn struct {
	net.Conn
	r *bufio.Reader
}

func newBalancer(nodes *bench) *balancer {
	ctx, cancel := context.WithCancel(context.Background())
	lb := &balancer{bench: nodes, stopPolling: cancel}
	for i := range nodes.Nodes {
		b := &backend{addr: strings.TrimPrefix(nodes.URL(i), "http://")}
		lb.backends = append(lb.backends, b)
		lb.polling.Go(func() { b.poll(ctx) })
	}
	return lb
}

func (lb *balancer) close() {
	lb.stopPolling()
	lb.polling.Wait()
	for _, b := range lb.backends {
		b.set(false)
	}
}

// poll looks at /ready every 50 ms.
func (b *backend) poll(ctx context.Context) {
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for {
		resp, err := b.roundTrip("GET", "/ready", "", true)
		b.set(err == nil && resp.StatusCode == http.StatusOK)
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// set takes the backend in or out; one that is out loses its idle connections.
func (b *backend) set(ready bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.ready = ready
	if ready {
		return
	}
	for _, c := range b.idle {
		_ = c.Close()
	}
	b.idle = nil
}

func (b *backend) isReady() bool { b.mu.Lock(); defer b.mu.Unlock(); return b.ready }

// inUse reports whether requests go to it, or are still under way.
func (b *backend) inUse() bool { b.mu.Lock(); defer b.mu.Unlock(); return b.ready || b.busy > 0 }

// take reserves the backend for a request if it is ready, or anyway.
func (b *backend) take(anyway bool) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.ready || anyway {
		b.busy++
		return true
	}
	return false
}

func (b *backend) done() { b.mu.Lock(); defer b.mu.Unlock(); b.busy-- }

func (lb *balancer) await(i int, ready bool) {
	lb.T.Helper()
	lb.Eventually(fmt.Sprintf("node %d: ready is %t", i, ready), func() bool { return lb.backends[i].isReady() == ready })
}

// load sends requests at a rate, whether answers come or not, until stop is called, which
// waits for the last ones.
func (lb *balancer) load(perSecond int) (stop func() (sent int64, failed []string)) {
	lb.sent.Store(0)
	traffic := rig.Load{Schedule: rig.Rate(perSecond), Send: func(r rig.Request) rig.Response { return lb.one(r.Number) }}.Start(lb.T.Context())
	return func() (sent int64, failed []string) {
		for _, r := range traffic.Stop().Without(http.StatusOK) {
			failed = append(failed, r.String())
		}
		return lb.sent.Load(), failed
	}
}

// one sends the nth request: GET and POST by turns, every third on a new
// connection.
func (lb *balancer) one(n int) rig.Response {
	method, path, body := "GET", "/zerion/test", ""
	if n%2 == 1 {
		method, path = "POST", "/alchemy"
		body = fmt.Sprintf(`{"jsonrpc":"2.0","id":%d,"method":"eth_blockNumber","params":[]}`, n)
	}
	b := lb.pick(n)
	defer b.done()
	lb.sent.Add(1)
	resp, err := b.roundTrip(method, path, body, n%3 == 0)
	if err != nil {
		return rig.Response{Err: fmt.Errorf("%s to %s: %w", method, b.addr, err)}
	}
	return rig.Response{Status: resp.StatusCode}
}

// pick takes the nodes in turn and passes over those that are out; with none it
// takes its chance.
func (lb *balancer) pick(n int) *backend {
	for i := range lb.backends {
		if b := lb.backends[(n/2+i)%len(lb.backends)]; b.take(false) {
			return b
		}
	}
	lb.backends[0].take(true)
	return lb.backends[0]
}

func (b *backend) roundTrip(method, path, body string, fresh bool) (*http.Response, error) {
	c, err := b.connect(fresh)
	if err != nil {
		return nil, err
	}
	_ = c.SetDeadline(time.Now().Add(20 * time.Second))
	if _, err := fmt.Fprintf(c, "%s %s HTTP/1.1\r\nHost: proxy\r\nContent-Length: %d\r\n\r\n%s", method, path, len(body), body); err != nil {
		_ = c.Close()
		return nil, err
	}
	resp, err := http.ReadResponse(c.r, &http.Request{Method: method})
	if err != nil {
		_ = c.Close()
		return nil, err
	}
	_, err = io.Copy(io.Discard, resp.Body)
	b.release(c, err == nil && !resp.Close && !fresh)
	return resp, err
}

func (b *backend) connect(fresh bool) (*clientConn, error) {
	b.mu.Lock()
	if n := len(b.idle); n > 0 && !fresh {
		c := b.idle[n-1]
		b.idle = b.idle[:n-1]
		b.mu.Unlock()
		return c, nil
	}
	b.mu.Unlock()
	c, err := net.Dial("tcp", b.addr)
	if err != nil {
		return nil, err
	}
	return &clientConn{c, bufio.NewReader(c)}, nil
}

// release keeps a connection that the node did not ask to close.
func (b *backend) release(c *clientConn, reusable bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if reusable && b.ready {
		b.idle = append(b.idle, c)
		return
	}
	_ = c.Close()
}
