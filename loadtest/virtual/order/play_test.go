package order

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider/evm"
	"apiproxy.internal/loadtest/internal/scripted"
	"apiproxy.internal/shared/host/hosttest"
)

const (
	beforeTrouble = 15300 * ms
	afterTrouble  = 40 * time.Second
)

// A run is a scene being played.
type run struct {
	scene
	callers
	upstreams []*upstream
	sockets   [2]atomic.Pointer[socket] // nil while one is closed
}

// play plays scenes at the same time on one cluster, each with a provider of its own.
func play(t *testing.T, scenes []scene) []*run {
	runs := make([]*run, len(scenes))
	yaml, start := "providers:\n", time.Now().Add(20*time.Second)
	for i, s := range scenes {
		runs[i] = newRun(t, s, start.Add(time.Duration(i)*1013*time.Microsecond))
		if s.name == "" {
			runs[i].client = e2e.NewClient(t)
		} else {
			runs[i].client = newClient(t, i)
		}
		yaml += fmt.Sprintf("  p%d: %s\n", i, provider(cmp.Or(s.settings, withPreset), runs[i].upstreams))
	}
	cluster := startCluster(t, scenes[0].nodes, yaml)
	var all sync.WaitGroup
	for i, r := range runs {
		r.urls = cluster.URLs(fmt.Sprint("/p", i))
		all.Go(r.sendTraffic)
		if r.trouble == "unreachable" {
			all.Go(func() { r.cutDuringTrouble(cluster.NodeHost(r.lastNode()).Link(r.upstreams[0].Host)) })
		}
	}
	switch r := runs[0]; r.event {
	case cutOff:
		time.Sleep(time.Until(r.troubleStart()) - 10*time.Second) // virtual
		cluster.Link(r.lastNode()).Cut()
		defer cluster.Heal()
	case restart:
		time.Sleep(time.Until(r.troubleStart()) + 150*time.Second) // virtual
		cluster.CrashNode(r.lastNode())
		if err := cluster.RestartNode(r.lastNode()); err != nil {
			t.Error(err)
		}
	}
	all.Wait()
	return runs
}

func (r *run) cutDuringTrouble(link *hosttest.Link) {
	time.Sleep(time.Until(r.troubleStart())) // virtual
	link.Cut()
	time.Sleep(time.Until(r.troubleEnd())) // virtual
	link.Heal()
}

func newRun(t *testing.T, s scene, start time.Time) *run {
	r := &run{scene: s}
	r.chain = newChain(s.String(), start, s.blockTime)
	r.upstreams = newUpstreams(t, r.chain, lags[s.spare]...)
	r.upstreams[0].fault, r.upstreams[0].lag = r.firstFault, r.firstLag
	r.chain.skew, r.upstreams[0].socketsLast = s.skew, s.socketsLast
	r.upstreams[1].fault = r.spareFault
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
	return slices.Contains(names, r.trouble) && time.Since(r.troubleStart()) >= 0 && time.Until(r.troubleEnd()) > 0
}

func (r *run) firstFault(q scripted.Request) fault {
	switch {
	case r.has("hang"):
		return hangs
	case r.has("slow") && r.chain.dice.IntN(5) == 0:
		return isSlow
	case r.has("blip", "outage", "cascade"), r.has("flaky") && r.chain.dice.IntN(10) == 0, r.has("method") && q.Calls[0].Method == getBalance:
		return unavailable
	}
	return works
}

func (r *run) spareFault(scripted.Request) fault {
	if r.has("cascade") && time.Until(r.troubleEnd()) < 30*time.Second {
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
	methods, pay := usualMethods, r.pay
	if r.methods != nil {
		methods = r.methods
	}
	if r.hasBatches {
		pay = r.payInBatch
	}
	if r.hasSockets {
		requests.Go(func() { r.keepSocket(&r.sockets[0], 0, r.chain.start) })
		requests.Go(func() { r.keepSocket(&r.sockets[1], r.lastNode(), r.troubleStart().Add(10*time.Second)) })
	}
	requests.Go(func() {
		for turn := 0; !r.isOver(); turn++ {
			time.Sleep(max(pause, 2*time.Second)) // virtual
			requests.Go(func() { pay(r.route(turn), r.route(turn+1)) })
		}
	})
	for turn := 0; !r.isOver(); turn++ {
		count := 1
		if r.has("overflow") { // Busy callers then send 500 CU a second, where the plan has 300.
			count = 8
		}
		for i := range count {
			method := methods[dice.IntN(len(methods))]
			requests.Go(func() { r.ask(r.route(turn+i), call{method, atLatest}) })
		}
		time.Sleep(pause/2 + time.Duration(dice.Int64N(int64(pause)))) // virtual
	}
}

// route takes each open socket once in five turns, and otherwise HTTP.
func (r *run) route(turn int) route {
	if i := turn % 5; i%2 == 1 {
		if s := r.sockets[i/2].Load(); s != nil {
			return route{s.node, s.send}
		}
	}
	return r.inTurn(turn)
}

// keepSocket opens a socket at an instant, and again whenever it has been closed.
func (r *run) keepSocket(slot *atomic.Pointer[socket], node int, from time.Time) {
	time.Sleep(time.Until(from)) // virtual
	for !r.isOver() {
		if s := r.subscribe(node); s != nil {
			slot.Store(s)
			select {
			case <-s.closed:
			case <-time.After(time.Until(r.troubleEnd()) + afterTrouble + patience):
			}
			slot.Store(nil)
			s.close()
		}
		time.Sleep(time.Second) // virtual
	}
}
