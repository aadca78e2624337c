package cluster

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
)

// The simulation checks the exact parts. This is about the way from the configuration to the response.
func TestPriorityAtAnotherNode(t *testing.T) { e2e.Virtual(t, testPriorityAtAnotherNode) }

func testPriorityAtAnotherNode(t *testing.T) {
	b := start(t, 2, fmt.Sprintf(`
rate_limit: {per_provider: {zerion: {rate: 20, burst: 40}}}
callers:
  web: {priority: high, tokens: [{name: a, sha256: "%x"}]}
  anonymous: {priority: low}
`, sha256.Sum256([]byte("token-of-web"))))
	batch, web := b.URL(0)+"/zerion/test", b.URL(1)+"/zerion/test?proxy_token=token-of-web"
	flood := b.StartTrafficAccepting([]int{http.StatusOK, http.StatusTooManyRequests}, 200, batch)
	defer flood.End(t, 100)
	b.Get(web)
	b.Cluster.Client.Eventually("the batch job is paced", func() bool { return strings.Contains(b.Get(batch).Body, "has used its fair share") })
	served := 0
	for range 12 {
		<-time.After(time.Second / 6)
		if b.Get(web).Status == http.StatusOK {
			served++
		}
	}
	if served < 9 { // first come, first served would give it one
		t.Errorf("%d of 12 requests with a high priority are served", served)
	}
	b.Cluster.Client.Eventually("the batch job gets the rest", func() bool { return b.Get(batch).Status == http.StatusOK })
}
