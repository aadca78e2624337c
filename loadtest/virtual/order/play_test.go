package order

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider/evm"
	"apiproxy.internal/loadtest/internal/scripted"
)

const (
	beforeTrouble = 15300 * ms
	afterTrouble  = 40 * time.Second
)

var usualMethods = []string{getBalance, getBalance, getBalance, getNonce, "alchemy_getTokenBalances", blockNumber}

// A run is a scene being played.
type run struct {
	scene
	callers
	upstreams []*upstream
}

// play plays scenes at the same time on one cluster, each with a provider of its own.
func play(t *testing.T, scenes []scene) []*run {
	runs := make([]*run, len(scenes))
	yaml, start := "providers:\n", time.Now().Add(20*time.Second)
	for i, s := range scenes {
		runs[i] = newRun(t, s, start.Add(time.Duration(i)*1013*time.Microsecond))
		yaml += fmt.Sprintf("  p%d: %s\n", i, provider("preset: alchemy-free", runs[i].upstreams))
	}
	cluster := startCluster(t, scenes[0].nodes, yaml)
	e2e.Together(len(runs), func(i int) {
		runs[i].urls = cluster.URLs(fmt.Sprint("/p", i))
		runs[i].sendTraffic()
	})
	return runs
}

func newRun(t *testing.T, s scene, start time.Time) *run {
	r := &run{scene: s}
	r.chain, r.client = newChain(s.String(), start, s.blockTime), e2e.NewClient(t)
	r.upstreams = newUpstreams(t, r.chain, lags[s.spare]...)
	r.upstreams[0].fault, r.upstreams[0].lag = r.firstFault, r.firstLag
	if s.spare == "no-vendor" {
		r.upstreams[1].special = func(c evm.Call) (scripted.Outcome, bool) {
			return unknownMethod, strings.HasPrefix(c.Method, "alchemy_")
		}
	}
	return r
}

func (r *run) troubleStart() time.Time { return r.chain.start.Add(beforeTrouble) }
func (r *run) troubleEnd() time.Time   { return r.troubleStart().Add(troubles[r.trouble]) }
func (r *run) isOver() bool            { return time.Since(r.troubleEnd()) >= afterTrouble }

// has reports whether one of these troubles is going on.
func (r *run) has(names ...string) bool {
	for _, name := range names {
		if name == r.trouble {
			return time.Since(r.troubleStart()) >= 0 && time.Until(r.troubleEnd()) > 0
		}
	}
	return false
}

func (r *run) firstFault(q scripted.Request) fault {
	switch {
	case r.has("hang"):
		return hangs
	case r.has("blip", "outage"), r.has("flaky") && r.chain.dice.IntN(10) == 0, r.has("method") && q.Calls[0].Method == getBalance:
		return unavailable
	}
	return works
}

func (r *run) firstLag() time.Duration {
	if r.has("stall") {
		return lags[r.spare][0] + time.Since(r.troubleStart())
	}
	return lags[r.spare][0]
}

// sendTraffic returns when all requests have ended. No caller waits for another's response.
func (r *run) sendTraffic() {
	time.Sleep(time.Until(r.chain.start)) // virtual
	var requests sync.WaitGroup
	defer requests.Wait()
	dice, pause := rand.New(rand.NewPCG(*seed, 2)), pauses[r.traffic]
	requests.Go(func() {
		for turn := 0; !r.isOver(); turn++ {
			time.Sleep(max(pause, 2*time.Second)) // virtual
			requests.Go(func() { r.pay(r.inTurn(turn), r.inTurn(turn+1)) })
		}
	})
	for turn := 0; !r.isOver(); turn++ {
		count := 1
		if r.has("overflow") { // Busy callers then send 500 CU a second, where the plan has 300.
			count = 8
		}
		for i := range count {
			method := usualMethods[dice.IntN(len(usualMethods))]
			requests.Go(func() { r.ask(r.inTurn(turn+i), call{method, atLatest}) })
		}
		time.Sleep(pause/2 + time.Duration(dice.Int64N(int64(pause)))) // virtual
	}
}
