package cluster

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/process"
	"apiproxy.internal/shared/porttest"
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
	config := filepath.Join(t.TempDir(), "config.json")
	if err := os.WriteFile(config, e2e.Document(t, highLimits).JSON(), 0o600); err != nil {
		t.Fatal(err)
	}
	for range rounds {
		dir, routes, clients, apis := t.TempDir(), porttest.Addrs(t, 3), porttest.Addrs(t, 3), porttest.Addrs(t, 3)
		run := func(i int) (*process.Process, error) {
			env, own := []string{"APIPROXY_NATS_SECRET=shared", "APIPROXY_ADMIN_TOKEN=" + token}, filepath.Join(dir, fmt.Sprint(i))
			args := []string{"--config", config, "--data-dir", own, "--log-dir", own}
			if i >= len(apis) {
				return process.Run("dataplane", env[:1], append(args, "--node-id", fmt.Sprint("node-", i), "--listen", "127.0.0.1:0", "--drain-delay", "0s", "--nats-url", strings.Join(clients, ","))...)
			}
			return process.Run("controlplane", env, append(args, "--listen", apis[i], "--nats-listen", clients[i],
				"--cluster-listen", routes[i], "--cluster-peers", strings.Join(routes, ","))...)
		}
		order := rand.Perm(len(apis) + 2)
		all := make([]*process.Process, len(order))
		for _, i := range order {
			<-time.After(rand.N(time.Second)) // the pause is what is tried
			var err error
			if all[i], err = run(i); err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() {
				if t.Failed() {
					t.Logf("program %d:\n%s", i, all[i].Output())
				}
				_ = all[i].Stop()
			})
		}
		began := time.Now()
		at := func(i int) *client { return &client{e2e.NewClient(t), func() string { return "http://" + apis[i] }} }
		for i := range apis {
			at(i).obeyed()
		}
		works := time.Since(began)
		for _, p := range all {
			if p.Ended() {
				t.Errorf("a program has ended:\n%s", p.Output())
			}
		}
		var doc status.Document
		at(0).Eventually("somebody leads", func() bool {
			decode(t, at(0).api("GET", "/status", "").Body, &doc)
			return len(doc.Controllers) > 0
		})
		leads := slices.Index(apis, doc.Controllers[0].Address)
		all[leads].Kill()
		began = time.Now()
		at((leads + 1) % len(apis)).obeyed()
		t.Logf("order %v: works after %.1f s, and %.2f s after the leader was killed", order, works.Seconds(), time.Since(began).Seconds())
		e2e.Together(len(all), func(i int) {
			if err := all[i].Stop(); err != nil {
				t.Error(err)
			}
		})
	}
}
