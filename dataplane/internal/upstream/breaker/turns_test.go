package breaker

import (
	"strconv"
	"testing"
	"time"

	"apiproxy.internal/shared/wire"
)

// routeOutage is a minute in which a route fails on ten busy nodes.
type routeOutage struct {
	faulty int // So many of the first nodes go on failing.
	silent int // So many of the last nodes neither announce nor hear probes.
}

// play returns the probes of the last 40 s, and how long after the end a healthy node still refused.
func (o routeOutage) play() (probes int, recovery time.Duration) {
	nodes := make([]*Blame, 10)
	for i := range nodes {
		nodes[i] = newBlame(5)
	}
	connected := nodes[:len(nodes)-o.silent]
	for _, b := range connected {
		b.AnnounceProbes(func() {})
	}
	for step := 1; step < 20_000; step++ {
		at := time.Duration(step) * 5 * time.Millisecond
		now := int64(at)
		i := step % len(nodes)
		request := walletPage(step, 0)
		works := at >= time.Minute && i >= o.faulty
		passes := nodes[i].Pass(now, request) == 0
		switch {
		case passes && works:
			nodes[i].Succeeded(request)
		case works:
			recovery = at - time.Minute
		case passes:
			nodes[i].CountFailure(now, request, false)
			if at >= 20*time.Second && at < time.Minute {
				probes++
			}
		}
		for _, p := range nodes[i].TakeProbes(now) {
			p.Node = strconv.Itoa(i)
			for j, other := range connected {
				if j != i {
					other.HearProbe(now, p)
				}
			}
		}
	}
	return probes, recovery
}

func TestNodesTakeTurnsAtProbing(t *testing.T) {
	for name, c := range map[string]struct {
		outage   routeOutage
		probes   int // One node sends 20.
		recovery time.Duration
	}{
		"healthy nodes":     {routeOutage{}, 26, 2 * time.Second},
		"one faulty node":   {routeOutage{faulty: 1}, 26, 4 * time.Second},
		"nine faulty nodes": {routeOutage{faulty: 9}, 26, 32 * time.Second},
		"two cut-off nodes": {routeOutage{silent: 2}, 66, 2 * time.Second},
		"no leader":         {routeOutage{silent: 10}, 200, 2 * time.Second},
	} {
		probes, recovery := c.outage.play()
		if probes < 20 || probes > c.probes || recovery > c.recovery {
			t.Errorf("%s: %d probes and recovery in %v, want at most %d and %v", name, probes, recovery, c.probes, c.recovery)
		}
	}
}

func TestProbesOfOtherNodes(t *testing.T) {
	type heard = map[int]wire.RouteProbe // The key is the second.
	a := wire.RouteProbe{Node: "a"}
	b := wire.RouteProbe{Node: "b"}
	for name, c := range map[string]struct {
		heard          heard
		second         int
		stopped, waits bool
	}{
		"a brief failure":     {heard{9: a}, 9, false, false},
		"a probe in flight":   {heard{12: a}, 13, true, true},
		"a failed probe":      {heard{12: a, 13: {Node: "a", Failed: true}}, 13, true, false},
		"a lost result":       {heard{12: a}, 14, false, false},
		"the same node twice": {heard{12: a, 14: a}, 14, false, false},
		"two nodes":           {heard{12: a, 14: b}, 14, true, true},
		"after a success":     {heard{12: a, 13: {Node: "a", Succeeded: true}, 14: b}, 14, false, false},
		"after 30 s":          {heard{31: a}, 31, false, false},
	} {
		blame := newBlame(2)
		for wallet := range 3 {
			blame.Pass(1, walletPage(wallet, 0))
			blame.CountFailure(1, walletPage(wallet, 0), false)
		}
		request := walletPage(3, 0)
		var now int64
		for second := range c.second + 1 {
			now = int64(second) * int64(time.Second)
			if p, ok := c.heard[second]; ok {
				p.Route = request.routeHash()
				blame.HearProbe(now, p)
			}
		}
		stopped := blame.Pass(now, request) > 0
		waits := stopped && blame.MayPassSoon(now, request)
		if stopped != c.stopped || waits != c.waits {
			t.Errorf("%s: stopped is %v, and waits is %v", name, stopped, waits)
		}
	}
}

func TestAnnouncementsAreBounded(t *testing.T) {
	b := newBlame(1)
	b.AnnounceProbes(func() {})
	for second := range int64(2) {
		now := 1 + second*int64(time.Second)
		for wallet := range 2 * wire.MaxRouteProbes {
			b.CountFailure(now, walletPage(wallet, 0), false)
			b.Succeeded(walletPage(wallet, 0))
			b.HearProbe(now, wire.RouteProbe{Node: "a", Route: uint64(wallet)})
		}
		queued := len(b.TakeProbes(now))
		if queued != wire.MaxRouteProbes || len(b.routes) != 0 {
			t.Errorf("%d messages are queued, and %d routes remembered", queued, len(b.routes))
		}
	}
}
