package cluster

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/status"
)

// Three controllers, whose embedded NATS is one cluster, and two nodes start in any order,
// with pauses: none ends because others are not there yet, and once all are there they work.
// Then the one that leads is killed, with its server of NATS, and another one takes over.
func TestEveryOrder(t *testing.T) {
	e2e.Slow(t)
	rounds := 2
	if long() {
		rounds = 20
	}
	o := rig.Options{Seed: e2e.Document(t, clustertest.HighLimits).JSON(), SeedNodes: true, Token: clustertest.Token, Secret: "shared"}
	for range rounds {
		c := rig.NewForTest(t, o, 3, 2)
		all := slices.Concat(c.Controllers, c.Nodes)
		var apis []string
		for _, s := range c.Controllers {
			apis = append(apis, s.Addr)
		}
		order := rand.Perm(len(all))
		for _, i := range order {
			<-time.After(rand.N(time.Second)) // the pause is what is tried
			if err := all[i].Launch(); err != nil {
				t.Fatal(err)
			}
		}
		began := time.Now()
		at := func(i int) *clustertest.Admin {
			return &clustertest.Admin{Client: e2e.NewClient(t), BaseURL: func() string { return "http://" + apis[i] }}
		}
		for i := range apis {
			at(i).Obeyed()
		}
		works := time.Since(began)
		for _, p := range all {
			if p.Ended() {
				t.Errorf("a program has ended:\n%s", p.Output())
			}
		}
		var doc status.Document
		at(0).Eventually("somebody leads", func() bool {
			clustertest.Decode(t, at(0).API("GET", "/status", "").Body, &doc)
			return len(doc.Controllers) > 0
		})
		leads := slices.Index(apis, doc.Controllers[0].Address)
		all[leads].Kill()
		began = time.Now()
		at((leads + 1) % len(apis)).Obeyed()
		t.Logf("order %v: works after %.1f s, and %.2f s after the leader was killed", order, works.Seconds(), time.Since(began).Seconds())
		e2e.Together(len(all), func(i int) {
			if err := all[i].Stop(); err != nil {
				t.Error(err)
			}
		})
	}
}
