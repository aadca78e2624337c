package cluster

import (
	"context"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/status"
)

// The controller stops first, and returns while the nodes are stopping. Their successors have empty
// disks.
func TestACleanStopCostsNothing(t *testing.T) { e2e.Virtual(t, testACleanStopCostsNothing) }

func testACleanStopCostsNothing(t *testing.T) {
	b := start(t, 2, clustertest.Plan("alchemy", "{limit: 480, per: month}", []int{1}))
	b.AwaitPromises(480 / 8)
	b.MustStopController()
	for i := range 10 {
		b.Eventually("the node serves", func() bool { return b.Get(b.URL(i%2)+"/alchemy/bytes/1").Status == http.StatusOK })
	}
	b.Transport.CloseIdleConnections()
	stopped := make(chan error, len(b.Nodes))
	for i, n := range b.Nodes {
		go func() { stopped <- n.Stop(context.Background()) }()
		b.Eventually("the node has closed its port", func() bool {
			_, err := b.Try("GET", b.URL(i)+"/health", "")
			return err != nil
		})
	}
	rig.Must(t, b.StartController())
	for range b.Nodes {
		if err := <-stopped; err != nil {
			t.Error(err)
		}
	}
	for i, n := range b.Nodes {
		if log := b.Log(n.ID(), "error.log"); strings.Contains(log, "no controller has confirmed") {
			t.Errorf("the node gave up:\n%s", log)
		}
		rig.Must(t, os.RemoveAll(filepath.Join(b.Dir, n.ID())))
		rig.Must(t, b.RestartNode(i))
	}
	b.WantRequestsInUsage(10)
	served := 10
	b.Eventually("the whole month is served", func() bool {
		for b.Get(b.URL(served%2)+"/alchemy/bytes/1").Status == http.StatusOK {
			served++
		}
		return served >= 480
	})
	if m := b.Month(); served != 480 || m.Unaccounted != 0 {
		t.Errorf("%d of 480 were served: %+v", served, m)
	}
}

// The node gives up before a controller returns, and comes back with an empty disk.
func TestUnaccountedUnitsAreWithheldAndNamed(t *testing.T) {
	e2e.Virtual(t, testUnaccountedUnitsAreWithheldAndNamed)
}

func testUnaccountedUnitsAreWithheldAndNamed(t *testing.T) {
	b := start(t, 1, clustertest.Plan("alchemy", "{limit: 80, per: month}", []int{1}), clustertest.BriefGoodbye)
	b.AwaitPromises(10)
	b.MustStopController()
	rig.Must(t, b.Nodes[0].Stop(context.Background()))
	rig.Must(t, os.RemoveAll(filepath.Join(b.Dir, "node-1")))
	rig.Must(t, b.StartController())
	rig.Must(t, b.RestartNode(0))
	url, served := b.URL(0)+"/alchemy/bytes/1", 0
	b.Eventually("a refusal names the withheld units", func() bool {
		a := b.Get(url)
		if a.Status == http.StatusOK {
			served++
		}
		return served == 67 && strings.Contains(a.Body, `"withheld: the last 10 units`) &&
			strings.Contains(a.Body, "apiproxy accounts used") && !strings.Contains(a.Body, "used up")
	})
	b.Eventually("they are shown", func() bool {
		account := b.Status(b.ControlURL()).Providers["alchemy"].Accounts[0]
		return account.State == status.AccountSpent && account.Windows[0].Unaccounted == 13 && account.Windows[0].Used == 67
	})
	if got := b.Metric(b.ControlURL(), `api_proxy_quota_unaccounted{account="default",provider="alchemy",window="units"}`); got != 13 { // These are the promise of 10 and the stock of 3.
		t.Errorf("the metric is %v", got)
	}
	b.API("PUT", "/api/v1/accounts/alchemy/default/windows/units/used?wait=30s", `{"used":67}`)
	b.Eventually("the corrected total frees them", func() bool {
		if b.Get(url).Status == http.StatusOK {
			served++
		}
		return served == 80
	})
	if a, m := b.Get(url), b.Month(); a.Status != http.StatusTooManyRequests || m.Unaccounted != 0 {
		t.Errorf("after the whole month: %d, %+v", a.Status, m)
	}
}

// The leader probes the port of a node whose reports are late, and takes a closed port for a crash.
func TestCleanStopWithLateReportsIsNoCrash(t *testing.T) {
	for _, delay := range []time.Duration{0, 200 * time.Millisecond, 500 * time.Millisecond, time.Second} {
		e2e.RunVirtual(t, delay.String(), func(t *testing.T) {
			b := start(t, 1, clustertest.HighLimits)
			events := b.ListenToEvents()
			b.Link(0).Delay(delay)
			rig.Must(t, b.Nodes[0].Stop(t.Context()))
			if e := events.Wait(t, "node_left", "node-1"); e.Reason != "left" {
				t.Errorf("the node left with the reason %q", e.Reason)
			}
		})
	}
}

func TestPortClosesPromptlyAtAStop(t *testing.T) {
	for _, c := range []struct {
		name   string
		before func(*bench)
		within time.Duration
	}{
		{"responsive leader", func(*bench) {}, 20 * time.Millisecond},
		{"idle node", func(*bench) { time.Sleep(time.Minute) }, 20 * time.Millisecond}, // virtual
		{"stopped controller", func(b *bench) { b.MustStopController() }, 20 * time.Millisecond},
		{"silent leader", func(b *bench) { b.Link(0).Delay(time.Minute) }, 2020 * time.Millisecond},
	} {
		for limits, yaml := range map[string]string{"with limits": clustertest.HighLimits, "without limits": "rate_limit: {}"} {
			e2e.RunVirtual(t, c.name+" "+limits, func(t *testing.T) {
				b := start(t, 1, yaml)
				c.before(b)
				b.Transport.CloseIdleConnections()
				stopped := make(chan error)
				go func() { stopped <- b.Nodes[0].Stop(t.Context()) }()
				time.Sleep(c.within) // virtual
				if _, err := b.Try("GET", b.URL(0)+"/health", ""); err == nil {
					t.Errorf("the port is open after %v", c.within)
				}
				if err := <-stopped; err != nil {
					t.Error(err)
				}
			})
		}
	}
}

// A leader whose store is lost or outdated sends no responses about periods for its first 15 s.
func TestCleanStopAfterARestoreWithholdsNothing(t *testing.T) {
	for _, store := range []string{"restored", "lost"} {
		for _, after := range []time.Duration{0, 2 * time.Second, 14 * time.Second} {
			e2e.RunVirtual(t, store+" "+after.String(), func(t *testing.T) {
				b := start(t, 2, clustertest.Plan("alchemy", "{limit: 480, per: month}", []int{1}))
				data, backup := filepath.Join(b.Dir, "controller"), filepath.Join(b.Dir, "backup")
				b.AwaitPromises(480 / 8)
				b.MustStopController()
				rig.Must(t, os.CopyFS(backup, os.DirFS(data)))
				rig.Must(t, b.StartController())
				time.Sleep(5 * time.Second) // virtual
				for i := range 10 {
					b.Eventually("the node serves", func() bool { return b.Get(b.URL(i%2)+"/alchemy/bytes/1").Status == http.StatusOK })
				}
				b.MustStopController()
				b.forget(t)
				if store == "restored" {
					rig.Must(t, os.Rename(backup, data))
				}
				rig.Must(t, b.StartController())
				time.Sleep(after) // virtual

				b.Transport.CloseIdleConnections()
				began := time.Now()
				rig.Must(t, b.Nodes[0].Stop(t.Context()))
				if took := time.Since(began); took > 18*time.Second-after {
					t.Errorf("the stop took %v:\n%s", took, b.Log("node-1", "error.log"))
				}
				time.Sleep(20 * time.Second) // virtual
				if m := b.Month(); m.Used != 10 || m.Unaccounted != 0 {
					t.Errorf("%v units are used and %v unaccounted, want 10 and 0", m.Used, m.Unaccounted)
				}
			})
		}
	}
}

// The leader frees the standby share of a node whose port closes within a second of its last report.
// Requests that wait at that node must not spend the same units.
func TestStopJustAfterADisconnectKeepsTheMonth(t *testing.T) {
	const limit, waiting = 320, 15
	for delay, settings := range map[time.Duration]string{
		10 * time.Millisecond: "", 250 * time.Millisecond: "", 900 * time.Millisecond: "", 3 * time.Second: "",
		20 * time.Millisecond: shippedLostAfter, 800 * time.Millisecond: shippedLostAfter,
	} {
		e2e.RunVirtual(t, delay.String(), func(t *testing.T) {
			b := start(t, 2, clustertest.Plan("alchemy", "{limit: 320, per: month}", []int{1})+settings)
			b.AwaitPromises(limit / 8)
			b.Link(0).Cut()
			stopped := make(chan error)
			time.AfterFunc(delay, func() { stopped <- b.Nodes[0].Stop(t.Context()) })
			e2e.Together(waiting, func(int) {
				if a := b.Get(b.URL(0) + "/alchemy/bytes/1"); a.Status != http.StatusOK {
					t.Errorf("a waiting request got %d %s", a.Status, a.Body)
				}
			})
			rig.Must(t, <-stopped)
			served := waiting
			for range limit {
				if b.Get(b.URL(1)+"/alchemy/bytes/1").Status == http.StatusOK {
					served++
				}
			}
			if m := b.Month(); served > limit || served < limit-int(m.Unaccounted) {
				t.Errorf("%d of %d were served: %+v", served, limit, m)
			}
		})
	}
}
