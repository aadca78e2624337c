package cluster

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"apiproxy.internal/dataplane/node"
	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/config"
)

// A new node starts with its own file, which lacks all that commands have changed since. The leader's
// responses can arrive before the published configuration is applied. The test runs in real time,
// because it stalls the node while that holds a mutex.
func TestNewNodeWaitsForThePublishedConfiguration(t *testing.T) {
	t.Parallel()
	upstream := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		t.Errorf("%s reached the provider without a token", r.URL)
	}))
	defer upstream.Close()
	file := fmt.Sprintf(`
rate_limit: {global: {rate: 1000}}
providers: {api: {upstream: %q, auth: {type: none}}}`, upstream.URL)

	var keyAccess sync.RWMutex // Only the published configuration has a key.
	b := start(t, 1, file, func(o *cluster.Options) {
		o.Node = func(_ int, o *node.Options) {
			o.DrainDelay = 0
			o.Source = func() (*config.Document, []config.Problem, string, error) {
				return e2e.Document(t, file), nil, "file", nil
			}
			o.Lookup = func(name string) (string, bool) {
				if name != "API_KEY" {
					return "", false
				}
				keyAccess.RLock()
				defer keyAccess.RUnlock()
				return "the-key", true
			}
		}
	})
	b.Change("PATCH", "/api/v1/config?wait=10s",
		`{"proxy": {"unknown_callers": "refuse"}, "providers": {"api": {"auth": {"type": "bearer", "value_env": "API_KEY"}}}}`)
	rig.Must(t, b.Nodes[0].Stop(t.Context()))
	rig.Must(t, os.RemoveAll(filepath.Join(b.Dir, "node-1")))

	keyAccess.Lock()
	resume := sync.OnceFunc(keyAccess.Unlock)
	defer resume()
	rig.Must(t, b.RestartNode(0))
	client := b.Cluster.Client
	e2e.Eventually(t, "/ready names the missing configuration", func() bool {
		got := client.Get(b.URL(0) + "/ready")
		if got.Status == http.StatusOK {
			t.Fatal("the node is ready with its own file")
		}
		return strings.Contains(string(got.Body), "waiting for the published configuration")
	}, nil)
	client.Get(b.URL(0) + "/api/early")

	resume()
	b.Converged(1)
	if got := client.Get(b.URL(0) + "/api/later"); got.Status != http.StatusUnauthorized {
		t.Errorf("a request without a token got %d %s", got.Status, got.Body)
	}
}
