package scenario

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/seeded"
)

// These plans have only the short window of a preset, so that no period decides a result.
var (
	alchemyBucket = plan{
		maxWait: 5 * time.Second, windows: alchemyFree.windows[:1],
		calls: []call{fixed(26), fixed(20), fixed(40), fixed(60), fixed(1000)},
	}
	zerionSecond = plan{maxWait: 5 * time.Second, windows: tenASecond.windows[:1], calls: []call{fixed(1)}}
	smallBucket  = plan{windows: []window{bucket("second", 10, time.Second)}, calls: []call{fixed(1)}}
)

func TestNodesDecideLocally(t *testing.T) {
	e2e.Slow(t)
	for name, p := range map[string]plan{"alchemy": alchemyFree, "ten a second": tenASecond, "coingecko": coinGeckoDemo, "small bucket": smallBucket} {
		t.Run(name, func(t *testing.T) {
			requests := arrivals(seeded.NewDice(1, 0), p.calls, 3, p.perSecond()/3, 90*time.Second)
			play(t, scenario{plan: p, nodes: 3, natsDelay: 75 * ms, requests: requests}, served(len(requests)), func(r *run) {
				local := 0
				for _, x := range r.exchanges {
					if x.ended.Sub(x.sent) < 10*e2e.LinkDelay {
						local++
					}
				}
				r.t.Logf("%d of %d requests waited for no message", local, len(requests))
				if local*100 < len(requests)*85 {
					r.t.Error("want at least 85 %")
				}
			})
		})
	}
}

func TestUnusedBucketSurvivesControllerOutage(t *testing.T) {
	perMinute := func(limit int, calls ...call) plan {
		return plan{windows: []window{bucket("minute", limit, time.Minute)}, calls: calls}
	}
	plans := map[string]plan{
		"small":     perMinute(15, fixed(1)),
		"large":     perMinute(150, fixed(1)),
		"expensive": perMinute(60, fixed(1), fixed(50)),
		"estimates": perMinute(6000, chat(100, 100)),
	}
	outages := []fault{
		{kind: stallController, at: time.Second, length: 1500 * ms},
		{kind: restartController, at: time.Second, length: 3 * time.Second},
	}
	for name, p := range plans {
		for _, outage := range outages {
			for _, nodes := range []int{1, 3} {
				t.Run(fmt.Sprintf("%s/%s/%d nodes", name, outage.kind, nodes), func(t *testing.T) {
					third := p.windows[0].limit / p.calls[0].cost / 3
					requests := burst(p.calls[0], 1, third, outage.at+outage.length+time.Second)
					play(t, scenario{plan: p, nodes: nodes, requests: requests, faults: []fault{outage}}, served(third))
				})
			}
		}
	}
}

func TestIdleClusterServesWholeBucketToOneRequest(t *testing.T) {
	whole := fixed(3000)
	for _, maxWait := range []time.Duration{0, time.Second} {
		for _, delay := range []time.Duration{0, 75 * ms} {
			t.Run(fmt.Sprintf("max_wait %v/delay %v", maxWait, delay), func(t *testing.T) {
				p := plan{maxWait: maxWait, windows: alchemyBucket.windows, calls: []call{fixed(26), fixed(20), whole}}
				play(t, scenario{plan: p, nodes: 3, natsDelay: delay, requests: burst(whole, 1, 1, 8*time.Second)}, served(1))
			})
		}
	}
}

// The judge checks that the provider never gets two of these requests within a second.
func TestBucketOfOneRequestCountsFromTheWrite(t *testing.T) {
	requests := burst(zerionDemo.calls[0], 1, 3, time.Second)
	inEachMode(t, func(t *testing.T, nodes int) {
		play(t, scenario{plan: zerionDemo, nodes: nodes, connect: 200 * ms, requests: requests}, served(3))
	})
	t.Run("stalled controller", func(t *testing.T) {
		stall := fault{kind: stallController, at: 900 * ms, length: 900 * ms}
		play(t, scenario{plan: zerionDemo, nodes: 3, requests: requests, faults: []fault{stall}}, served(3))
	})
}

func TestBusyNodeKeepsItsRateWhenTheControllerDies(t *testing.T) {
	const (
		begin  = 5 * time.Second
		crash  = begin + 8*time.Second
		outage = 40 * time.Second
	)
	for name, p := range map[string]plan{"alchemy": alchemyBucket, "zerion": zerionSecond, "small bucket": smallBucket} {
		t.Run(name, func(t *testing.T) {
			var requests []request
			for at := begin; at < crash+outage; at += time.Second / 7 {
				requests = append(requests, request{at: at, call: p.calls[0]})
			}
			faults := []fault{{kind: crashController, at: crash, length: outage}}
			play(t, scenario{plan: p, nodes: 3, requests: requests, faults: faults}, func(r *run) {
				during := slices.DeleteFunc(slices.Clone(r.exchanges), func(x *exchange) bool {
					arrived := x.arrived.Sub(r.started)
					return arrived < crash || arrived >= crash+outage
				})
				perSecond := float64(len(during)) / outage.Seconds()
				r.t.Logf("%.1f of 7 requests a second were served without a controller", perSecond)
				if perSecond < 0.9*7 {
					r.t.Error("want at least 90 %")
				}
			})
		})
	}
}

// The node's next process knows only the new name, and so never returns the share under the former one.
func TestRateIsFreeAfterARenameWhileANodeIsReplaced(t *testing.T) {
	faults := []fault{during(replaceNode, 3, 6), during(renameAccount, 4, 4)}
	play(t, scenario{plan: smallBucket, nodes: 1, requests: steady(fixed(1), 0, 3), faults: faults})
}
