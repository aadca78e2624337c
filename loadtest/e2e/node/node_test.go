// Package node tries whole nodes from outside: real listeners, real logs,
// and the fake providers as the oracle of what really arrived.
package node

import (
	"fmt"
	"strings"
	"testing"

	"apiproxy.internal/dataplane/node"
	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/loadtest/internal/cluster"
)

func TestMain(m *testing.M) { e2e.Main(m) }

// bench is nodes without a controller, and a client.
type bench struct {
	*e2e.Cluster
	*e2e.Client
}

// start runs nodes with the given YAML; sections that it leaves out have the defaults.
func start(t *testing.T, nodes int, yaml string, changes ...func(o *cluster.Options)) *bench {
	t.Helper()
	timed := func(o *cluster.Options) {
		o.Node = func(_ int, o *node.Options) { o.DrainDelay, o.DebugAdmittedAt = 0, true }
	}
	c := e2e.Start(t, nodes, yaml, append([]func(*cluster.Options){timed}, changes...)...)
	return &bench{c, c.Client}
}

// get asks the first node.
func (b *bench) get(path string) e2e.Answer { b.T.Helper(); return b.Get(b.URL(0) + path) }

// volley sends n equal requests to the first node at once and counts the statuses.
func (b *bench) volley(n int, method, path string) (statuses map[int]int, answers []e2e.Answer) {
	b.T.Helper()
	return b.Burst(n, method, b.URL(0)+path)
}

// gathered calls do with a provider that answers, or fails as f says, only when n requests
// are in the node: whoever came later would not share the answer.
func (b *bench) gathered(n int, f fakeprovider.Fault, do func()) {
	b.T.Helper()
	hold := make(chan struct{})
	f.Hold, f.Latency = hold, "200ms"
	b.Fault(f)
	done := make(chan struct{})
	go func() { defer close(done); do() }()
	b.Eventually(fmt.Sprintf("%d requests in the node", n), func() bool {
		return b.series()["api_proxy_requests_in_flight"] >= float64(n)
	})
	close(hold)
	<-done
}

// accessLog returns the lines of the first node once there are n.
func (b *bench) accessLog(n int) (lines []string) {
	b.T.Helper()
	b.Eventually(fmt.Sprintf("%d access log lines", n), func() bool {
		log := b.Log("node-1", "access.log")
		lines = strings.Split(strings.TrimSuffix(log, "\n"), "\n")
		return strings.Count(log, "\n") >= n
	})
	return lines
}
