package cluster

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"apiproxy.internal/controlplane/controller"
	"apiproxy.internal/dataplane/node"
	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/host/hosttest"
)

const (
	firstSecret  = "first-secret-of-the-nodes"
	secondSecret = "second-secret-of-the-nodes"
	// filesApply is the time after which a replaced secret file has had all its effects.
	filesApply = 5 * time.Second
)

// linked is a cluster whose members read their switches and secret files at each start.
type linked struct {
	*bench
	secrets                       string // It has the files controller, previous, node-1 and so on.
	secureNodes, secureController bool
	noPreviousFile                bool
}

func startLinked(t *testing.T, nodes int, yaml string, c linked) *linked {
	c.secrets = t.TempDir()
	for _, name := range []string{"controller", "node-1", "node-2", "node-3"} {
		c.write(t, name, firstSecret)
	}
	secret := func(name string) (path, value string) {
		path = filepath.Join(c.secrets, name)
		text, _ := os.ReadFile(path)
		return path, string(text)
	}
	c.bench = start(t, nodes, yaml, func(o *cluster.Options) {
		o.Control = func(o *controller.Options) {
			o.SecureLink = c.secureController
			o.NATSSecretFile, o.NATSSecret = secret("controller")
			if !c.noPreviousFile {
				o.NATSPreviousSecretFile, _ = secret("previous")
			}
		}
		o.Node = func(i int, o *node.Options) {
			o.DrainDelay, o.DrainTimeout, o.SecureLink = 0, time.Second, c.secureNodes
			o.NATSSecretFile, o.NATSSecret = secret(fmt.Sprint("node-", i+1))
		}
	})
	return &c
}

var secure = linked{secureNodes: true, secureController: true}

func (c *linked) write(t *testing.T, name, secret string) {
	rig.Must(t, os.WriteFile(filepath.Join(c.secrets, name), []byte(secret), 0o600))
}

// wantAdvice lets replaced files apply, and then compares the advice.
func (c *linked) wantAdvice(want ...string) {
	c.T.Helper()
	time.Sleep(filesApply) // virtual
	if got := clustertest.LinkAdvice(c.Controller.Status()); !slices.Equal(got, want) {
		c.T.Fatalf("the advice is %q, want %q", got, want)
	}
}

func (c *linked) wantConnected(want ...bool) {
	c.T.Helper()
	for i := range want {
		if got := c.Metric(c.URL(i), "api_proxy_nats_connected") == 1; got != want[i] {
			c.T.Errorf("node-%d is connected: %v, want %v", i+1, got, want[i])
		}
	}
}

// setMark publishes revisions whose global limit marks the configuration.
func (c *linked) setMark(mark int) {
	for _, rate := range []int{mark + 2, mark + 1, mark} {
		c.Change("PUT", "/api/v1/limits/global?wait=30s", fmt.Sprintf(`{"rate":%d}`, rate))
	}
}

func (c *linked) wantMark(mark float64) {
	c.T.Helper()
	for i, n := range c.Nodes {
		if got := n.Status().Limits.Global; got == nil || got.Rate != mark {
			c.T.Errorf("node-%d has the limit %+v, want %v", i+1, got, mark)
		}
	}
}

func (c *linked) loseStore(t *testing.T) {
	c.MustStopController()
	c.forget(t)
	rig.Must(c.T, c.StartController())
}

func (c *linked) hasRecovered() bool {
	return strings.Contains(c.API("GET", "/api/v1/audit", "").Body, "recovered revision")
}

func TestSecureNodeObeysOnlyAControllerWithItsSecret(t *testing.T) {
	for name, test := range map[string]struct{ secret, logged string }{
		"no secret":      {"", "set --nats-tls-ca, or set --secure-link=false"},
		"another secret": {secondSecret, "the controller needs the same secret"},
	} {
		e2e.RunVirtual(t, name, func(t *testing.T) {
			c := startLinked(t, 1, clustertest.HighLimits+"proxy: {cache_size: 1MB}", secure)
			var mu sync.Mutex
			var sent []byte
			c.Link(0).Observe(func(p hosttest.Packet) {
				mu.Lock()
				defer mu.Unlock()
				sent = append(sent, p.Data...)
			})
			c.Get(c.URL(0) + "/zerion/test") // This opens the shared cache's connection.
			c.setMark(777)
			c.wantAdvice()

			c.write(t, "controller", test.secret)
			c.secureController = false
			c.loseStore(t)
			for rate := range 6 {
				c.Change("PUT", "/api/v1/limits/global", fmt.Sprintf(`{"rate":%d}`, 100+rate))
			}
			time.Sleep(70 * time.Second) // virtual; the node logs similar failures once a minute
			c.wantMark(777)
			c.wantConnected(false)
			if log := c.Log("node-1", "error.log"); !strings.Contains(log, test.logged) {
				t.Errorf("the log lacks %q:\n%s", test.logged, log)
			}
			mu.Lock()
			defer mu.Unlock()
			if !bytes.Contains(sent, []byte("INFO {")) {
				t.Error("the test does not see the server's greeting, which is not encrypted")
			}
			for _, text := range []string{firstSecret, "CONNECT {", "ZERION_API_KEY"} {
				if bytes.Contains(sent, []byte(text)) {
					t.Errorf("%q has crossed the link in clear", text)
				}
			}
		})
	}
}

func TestOnlyOwnNodesRestoreAConfiguration(t *testing.T) {
	const seeded = 1_000_000
	for name, earlier := range map[string]linked{"with the switch": secure, "without the switch": {}} {
		e2e.RunVirtual(t, "a node of an earlier cluster "+name, func(t *testing.T) {
			c := startLinked(t, 2, clustertest.HighLimits, earlier)
			c.setMark(777)
			for _, n := range c.Nodes {
				rig.Must(c.T, n.Stop(context.Background()))
			}
			rig.Must(c.T, os.RemoveAll(filepath.Join(c.Dir, "node-1")))
			for _, name := range []string{"controller", "node-1", "node-2"} {
				c.write(t, name, secondSecret)
			}
			c.secureNodes, c.secureController = true, true
			c.loseStore(t)
			rig.Must(c.T, c.RestartNode(0))
			time.Sleep(20 * time.Second) // virtual
			rig.Must(c.T, c.RestartNode(1))
			c.Converged(2)
			c.wantMark(seeded)
			if c.hasRecovered() {
				t.Error("the audit has a recovery")
			}
		})
	}
	e2e.RunVirtual(t, "a foreign node connects before the own one", func(t *testing.T) {
		c := startLinked(t, 2, clustertest.HighLimits, secure)
		c.setMark(777)
		rig.Must(c.T, c.Nodes[1].Stop(context.Background()))
		applied := filepath.Join(c.Dir, "node-2", "applied.json")
		text, err := os.ReadFile(applied)
		rig.Must(c.T, err)
		text = bytes.Replace(text, []byte(`"stamp":"`), []byte(`"stamp":"other`), 1)
		rig.Must(c.T, os.WriteFile(applied, bytes.ReplaceAll(text, []byte(`"rate":777`), []byte(`"rate":555`)), 0o600))
		c.Link(0).Cut()
		c.loseStore(t)
		rig.Must(c.T, c.RestartNode(1))
		time.Sleep(2 * time.Second) // virtual
		c.Link(0).Heal()
		time.Sleep(10 * time.Second) // virtual
		c.wantMark(777)
	})
}

func TestSwitchingToSecureLinkRefusesNothing(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		c := startLinked(t, 2, clustertest.Monthly, linked{})
		c.setMark(777)
		c.wantAdvice() // NATS listens on loopback.
		c.secureNodes = true
		for i := range 2 {
			requests := c.StartTraffic(20, c.URL(1-i)+"/zerion/test")
			rig.Must(c.T, c.Nodes[i].Stop(context.Background()))
			rig.Must(c.T, c.RestartNode(i))
			c.Converged(2)
			requests.End(t, 50)
		}
		requests := c.StartTraffic(20, c.URLs("/zerion/test")...)
		c.secureController = true
		c.MustStopController()
		rig.Must(c.T, c.StartController())
		c.wantAdvice()
		requests.End(t, 50)

		// The nodes have stamped the configuration that they had before the switch.
		c.loseStore(t)
		c.Converged(2)
		c.wantMark(777)

		c.secureNodes = false
		rig.Must(c.T, c.AddNode())
		c.wantAdvice("node_unencrypted node-3")
	})
}

func TestRotatingTheNATSSecret(t *testing.T) {
	for name, setup := range map[string]linked{"with the switch": secure, "without the switch": {}} {
		e2e.RunVirtual(t, name, func(t *testing.T) {
			c := startLinked(t, 3, clustertest.Monthly+"proxy: {cache_size: 1MB}", setup)
			c.setMark(777)
			requests := c.StartTraffic(20, c.URL(0)+"/zerion/test", c.URL(1)+"/zerion/test")

			c.write(t, "node-1", secondSecret) // Secret managers update files in any order.
			c.wantAdvice()
			c.wantConnected(true, true, true)
			c.write(t, "previous", firstSecret)
			c.write(t, "controller", secondSecret)
			c.wantAdvice("node_previous_secret node-2 node-3")
			c.write(t, "node-2", secondSecret)
			c.write(t, "controller", "") // An empty file keeps the secret.
			c.wantAdvice("node_previous_secret node-3")
			c.write(t, "controller", secondSecret)
			rig.Must(c.T, os.Remove(filepath.Join(c.secrets, "previous")))
			c.wantAdvice()
			c.wantConnected(true, true, false)
			c.write(t, "node-3", secondSecret)
			c.wantAdvice()
			c.Converged(3)
			requests.End(t, 200)
			if month := c.Account().Windows[0]; month.Unaccounted != 0 {
				t.Errorf("units are unaccounted: %+v", month)
			}

			c.loseStore(t)
			c.Converged(3)
			c.wantMark(777)
			c.Eventually("the recovery is in the audit", c.hasRecovered)
		})
	}
}

func TestStartingSecretStaysWithoutAPreviousFile(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		c := startLinked(t, 2, clustertest.HighLimits, linked{noPreviousFile: true})
		c.write(t, "controller", secondSecret)
		c.write(t, "node-1", secondSecret)
		c.wantAdvice("node_previous_secret node-2")
		c.MustStopController()
		rig.Must(c.T, c.StartController())
		c.wantAdvice()
		c.wantConnected(true, false)
	})
}

// A node that starts after a rotation must hash addresses like one that has lived through it.
func TestPerIPIsSharedAfterARotation(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		const rate, offered, seconds = 100, 200, 4
		c := startLinked(t, 1, fmt.Sprintf("rate_limit: {per_ip: {rate: %d, burst: 20}}", rate), linked{})
		for _, name := range []string{"controller", "node-1", "node-2"} {
			c.write(t, name, secondSecret)
		}
		c.wantAdvice()
		rig.Must(c.T, c.AddNode())
		c.Converged(2)
		client := &perIPClient{bench: c.bench}
		client.send(2, offered*seconds, time.Second/offered)
		client.open.Wait()
		if served := client.sent - client.refused.Load(); served > 1.3*rate*seconds {
			t.Errorf("%d requests were served, want about %d", served, rate*seconds)
		}
	})
}
