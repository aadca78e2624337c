//go:build alone && linux

package main

import (
	"cmp"
	"fmt"
	"strings"
	"sync"
	"syscall"
	"time"
	"unsafe"
)

// A burst is one measurement of one proxy: requests sent as fast as it responds.
type burst struct {
	Kind                  string // coingecko, zerion, eth_call or ids
	Size                  int    // of a document
	Hit                   bool
	Plain                 bool   // the caller does not accept gzip
	Query                 string // of a document, with its question mark
	Requests, Connections int
	Bare                  bool // without the requests that test the cache afterwards

	Addr  string
	Pid   int
	Nginx bool // It rewrites no links and combines no ids.

	provider *provider
}

const (
	maxIDs  = 500                   // in one request to CoinGecko
	settled = 20 * time.Millisecond // for work that follows a response
)

// What each proxy has been made to store.
var (
	storedDocuments = map[string][]*document{}
	storedCoins     = map[string][]string{}
)

// run returns the proxy's CPU time per request, in µs.
func (b *burst) run(p *provider) (float64, error) {
	b.provider = p
	switch b.Kind {
	case "eth_call":
		return b.send(b.repeat(func(int) *request { return usualCaller.ethCall("/alchemy") }), false, 1)
	case "ids":
		return b.runIDs()
	}
	return b.runDocuments()
}

func (b *burst) repeat(next func(i int) *request) []*request {
	requests := make([]*request, b.Requests)
	for i := range requests {
		requests[i] = next(i)
	}
	return requests
}

func (b *burst) runDocuments() (float64, error) {
	key := fmt.Sprint(b.Addr, b.Kind, b.Size)
	documents := storedDocuments[key]
	if !b.Hit {
		documents = b.publish(b.Requests)
	} else if documents == nil {
		documents = b.publish(3)
		if _, err := b.send(b.getAll(usualCaller, documents), false, 1); err != nil {
			return 0, err
		}
		storedDocuments[key] = documents
	}
	gets := b.getAll(caller{usualCaller.host, !b.Plain}, documents)
	cost, err := b.send(b.repeat(func(i int) *request { return gets[i%len(gets)] }), b.Hit, 1)
	if err != nil || b.Bare {
		return cost, err
	}
	// The documents must be in the cache now, also for callers of another kind.
	sample := []*document{documents[0], documents[len(documents)-1]}
	again := append(b.getAll(caller{"wallet.example.test", true}, sample), b.getAll(caller{"b.test:81", false}, sample)...)
	if _, err := b.send(again, true, 0); err != nil {
		return 0, fmt.Errorf("requested again: %w", err)
	}
	return cost, nil
}

func (b *burst) publish(n int) (documents []*document) {
	for range n {
		path := "/api/v3/coins/c" + newName()
		if b.Kind == "zerion" {
			path = "/v1/wallets/0x42b9df65b219b3dd36ff330a4dd8f327" + newName() + "/positions/"
		}
		documents = append(documents, b.provider.publish(path, b.Query, b.Kind == "zerion", b.Size))
	}
	return documents
}

func (b *burst) getAll(c caller, documents []*document) (requests []*request) {
	linkBase := "http://" + c.host + "/" + b.Kind
	if b.Nginx {
		linkBase = b.provider.origin
	}
	for _, d := range documents {
		requests = append(requests, c.get("/"+b.Kind, d, linkBase))
	}
	return requests
}

// runIDs requests ten of 500 stored coins (nginx: always the same ten), or one new coin.
func (b *burst) runIDs() (float64, error) {
	coins, perRequest := storedCoins[b.Addr], maxIDs
	if coins == nil {
		for range maxIDs {
			coins = append(coins, "c"+newName())
		}
		if b.Nginx {
			coins = coins[:10]
		}
		if _, err := b.send([]*request{usualCaller.prices(coins...)}, false, len(coins)); err != nil {
			return 0, err
		}
		storedCoins[b.Addr] = coins
	}
	if b.Nginx {
		perRequest = 1
	}
	return b.send(b.repeat(func(int) *request {
		if !b.Hit {
			return usualCaller.prices("c" + newName())
		}
		if !b.Nginx {
			random(newName()).Shuffle(len(coins), func(i, j int) { coins[i], coins[j] = coins[j], coins[i] })
		}
		return usualCaller.prices(append([]string(nil), coins[:10]...)...)
	}), b.Hit, perRequest)
}

// send returns the CPU time per request. It verifies afterwards, so that verifying slows no caller.
// Hits must not reach the provider; a miss must, in a request for so many subjects.
func (b *burst) send(requests []*request, hits bool, subjects int) (float64, error) {
	connections := make([]*connection, min(b.Connections, len(requests)))
	for i := range connections {
		c, err := dial(b.Addr)
		if err != nil {
			return 0, err
		}
		defer func() { _ = c.Close() }()
		connections[i] = c
	}
	responses, failures := make([]response, len(requests)), make([]error, len(connections))
	time.Sleep(settled)
	b.provider.takeArrivals()
	start := cpuTime(b.Pid)
	var callers sync.WaitGroup
	for n, c := range connections {
		callers.Go(func() {
			for i := n; i < len(requests) && failures[n] == nil; i += len(connections) {
				responses[i], failures[n] = c.exchange(requests[i])
			}
		})
	}
	callers.Wait()
	time.Sleep(settled)
	spent, arrivals := cpuTime(b.Pid)-start, b.provider.takeArrivals()
	if err := cmp.Or(failures...); err != nil {
		return 0, err
	}
	for i, r := range requests {
		if err := cmp.Or(r.verify(responses[i]), verifySource(responses[i], arrivals[r.subjects[0]], hits, subjects)); err != nil {
			return 0, fmt.Errorf("%.80s: %w", r.subjects[0], err)
		}
	}
	return spent.Seconds() * 1e6 / float64(len(requests)), nil
}

func verifySource(got response, arrived []arrival, hit bool, subjects int) error {
	status := got.header.Get("Cache-Status")
	switch {
	case strings.Contains(strings.ToLower(status), "hit") != hit:
		return fmt.Errorf("Cache-Status is %q; hit intended: %v", status, hit)
	case hit && len(arrived) > 0, !hit && len(arrived) == 0, subjects == 1 && !hit && len(arrived) > 1:
		return fmt.Errorf("reached the provider %d times; hit intended: %v", len(arrived), hit)
	case !hit && arrived[0].ids != subjects:
		return fmt.Errorf("requested with %d ids, want %d", arrived[0].ids, subjects)
	}
	return nil
}

// cpuTime reads the clock of clock_getcpuclockid(3), which includes threads that have ended.
func cpuTime(pid int) time.Duration {
	var t syscall.Timespec
	// The call fails only if the process has ended, and then its requests fail too.
	_, _, _ = syscall.Syscall(syscall.SYS_CLOCK_GETTIME, uintptr(^pid<<3|2), uintptr(unsafe.Pointer(&t)), 0)
	return time.Duration(t.Nano())
}
