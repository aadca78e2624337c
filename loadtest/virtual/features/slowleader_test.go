package features

import (
	"fmt"
	"io"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/loadtest/internal/rig"
)

// startWithMock starts a cluster whose document has one %q for its upstream.
func startWithMock(t *testing.T, nodes int, document string) *e2e.Cluster {
	upstream := e2e.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "{}") }))
	return e2e.Launch(t, nodes, fmt.Sprintf(document, upstream.URL), e2e.Controlled, func(o *cluster.Options) {
		o.RealProviders = true // The document names the mock already.
		o.Lookup = func(string) (string, bool) { return "", false }
	})
}

func withWindow(window string) string {
	return "plans: {p: {windows: {w: {" + window + "}}}}\nproviders: {api: {upstream: %q, plan: p, max_wait: 2s, auth: {type: none}}}"
}

func delayLinks(c *e2e.Cluster, nodes int, roundTrip time.Duration) {
	for i := range nodes {
		c.Link(i).Delay(roundTrip / 2)
	}
}

func TestSlowControllerRefusesNoMoreThanADeadOne(t *testing.T) {
	for name, test := range map[string]struct {
		window          string
		nodes, requests int
		gap, roundTrip  time.Duration
		// joins adds a node, for which the others must not give up a part of their shares.
		joins bool
		// most is what a dead controller refuses: the requests at nodes that have no standby share.
		most int64
	}{
		"bucket":         {window: "limit: 30, per: 5s, shape: bucket", nodes: 3, requests: 60, gap: 300 * time.Millisecond, roundTrip: 1200 * time.Millisecond},
		"a node joins":   {window: "limit: 30, per: 5s, shape: bucket", nodes: 2, requests: 120, gap: 200 * time.Millisecond, roundTrip: 1200 * time.Millisecond, joins: true},
		"sliding window": {window: "limit: 3, per: 1s, shape: rolling", nodes: 5, requests: 20, gap: 667 * time.Millisecond, roundTrip: 600 * time.Millisecond, most: 8},
	} {
		e2e.RunVirtual(t, name, func(t *testing.T) {
			c := startWithMock(t, test.nodes, withWindow(test.window))
			c.Converged(test.nodes)
			time.Sleep(3 * time.Second) // virtual
			delayLinks(c, test.nodes+1, test.roundTrip)
			if test.joins {
				rig.Must(t, c.AddNode())
			}
			var refused atomic.Int64
			e2e.Together(test.requests, func(i int) {
				time.Sleep(2*time.Second + time.Duration(i)*test.gap) // virtual
				if c.Client.Get(fmt.Sprint(c.URL(i%test.nodes), "/api/", i)).Status != http.StatusOK {
					refused.Add(1)
				}
			})
			if refused.Load() > test.most {
				t.Errorf("%d of %d requests are refused, want at most %d", refused.Load(), test.requests, test.most)
			}
			delayLinks(c, test.nodes+1, 2*e2e.LinkDelay)
		})
	}
}

func TestNewNodeIsReadyOnlyWithAShare(t *testing.T) {
	const provider = "\nproviders: {api: {upstream: %q, auth: {type: none}}}"
	for name, test := range map[string]struct {
		document    string
		link, store time.Duration
		want        int
	}{
		"a slow store":            {document: "rate_limit: {global: {rate: 1000}}" + provider, store: time.Second, want: http.StatusOK},
		"a thin limit, slow link": {document: withWindow("limit: 30, per: 5s, shape: bucket"), link: 1200 * time.Millisecond, want: http.StatusOK},
		"a global limit of 0":     {document: "rate_limit: {global: {rate: 0}}" + provider, want: http.StatusTooManyRequests},
		"a provider's limit of 0": {document: "rate_limit: {per_provider: {api: {rate: 0}}}" + provider, want: http.StatusTooManyRequests},
	} {
		e2e.RunVirtual(t, name, func(t *testing.T) {
			c := startWithMock(t, 1, test.document)
			time.Sleep(5 * time.Second) // virtual
			c.Link(1).Delay(max(test.link/2, e2e.LinkDelay))
			c.StoreLink().Delay(max(test.store/2, e2e.LinkDelay))
			rig.Must(t, c.AddNode())
			isReady := func() bool { return c.Client.Get(c.URL(1)+"/ready").Status == http.StatusOK }
			for end := time.Now().Add(20 * time.Second); !isReady() && time.Now().Before(end); {
				time.Sleep(250 * time.Millisecond) // virtual
			}
			if !isReady() {
				c.Link(1).Delay(e2e.LinkDelay)
				c.StoreLink().Delay(e2e.LinkDelay)
				c.Client.Eventually("the new node is ready", isReady)
			}
			if response := c.Client.Get(c.URL(1) + "/api/x"); response.Status != test.want {
				t.Errorf("a ready node responds with %d, want %d: %s", response.Status, test.want, response.Body)
			}
		})
	}
}
