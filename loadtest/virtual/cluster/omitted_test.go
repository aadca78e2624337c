package cluster

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/shared/host/hosttest"
)

// Unused providers and budgets are named about once a second while another caller keeps the nodes
// busy. A crash then leaves no standby share of them unaccounted.
func TestReportsOmitUnusedEntries(t *testing.T) { e2e.Virtual(t, testReportsOmitUnusedEntries) }

func testReportsOmitUnusedEntries(t *testing.T) {
	const nodes, seconds = 2, 3
	provider := e2e.NewServer(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	yaml := fmt.Sprintf(`plans:
  metered:
    windows:
      plain: {limit: 1000, per: 1s, shape: bucket}
      pooled: {limit: 100, per: 1s, shape: rolling}
      month: {limit: 1M, per: month}
providers:
  busy: {upstream: %[1]q, auth: {type: none}, plan: metered}
  unused: {upstream: %[1]q, auth: {type: none}, plan: metered}
callers:
  once: {tokens: [{sha256: "%[2]x"}], budgets: {busy: {month: {limit: 100k, per: month}}}}
`, provider.URL, sha256.Sum256([]byte("the-token-of-once")))
	c := e2e.Start(t, nodes, yaml, e2e.Controlled)
	send := func(node int, header ...string) {
		t.Helper()
		if r, err := c.Client.Try(http.MethodGet, c.URL(node)+"/busy/", "", header...); err != nil || r.Status != http.StatusOK {
			t.Fatalf("%+v, %v", r, err)
		}
	}
	keepBusy := func() {
		for range 10 * seconds {
			send(1)
			time.Sleep(100 * time.Millisecond) // virtual
		}
	}
	time.Sleep(2 * time.Second) // virtual
	send(0, "X-Proxy-Token", "the-token-of-once")
	keepBusy()

	// The account of the unused provider has three windows.
	var unused, budget, busy atomic.Int64
	c.Link(0).Observe(func(p hosttest.Packet) {
		if _, report, found := bytes.Cut(p.Data, []byte("PUB $KV.usage.")); found {
			unused.Add(int64(bytes.Count(report, []byte("window/unused/"))))
			budget.Add(int64(bytes.Count(report, []byte("budget/once/"))))
			busy.Add(int64(bytes.Count(report, []byte("window/busy/"))))
		}
	})
	keepBusy()
	for name, perSecond := range map[string]int64{"provider": unused.Load() / 3 / seconds, "budget": budget.Load() / seconds} {
		if perSecond < 1 || perSecond > 2 {
			t.Errorf("the unused %s is named %d times a second, want 1 or 2", name, perSecond)
		}
	}
	if perSecond := busy.Load() / 3 / seconds; perSecond < 15 {
		t.Errorf("the provider that another node uses is named %d times a second, want about 20", perSecond)
	}

	c.CrashNode(0)
	keepBusy()
	const mostHeld = 128 // These are the units that rest at a node.
	if w := c.Controller.Status().Budgets[0].Windows[0].Window; w.Unaccounted > mostHeld {
		t.Errorf("the crashed node's standby share is unaccounted: %+v", w)
	}
}
