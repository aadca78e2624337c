package cluster

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/config"
)

// The largest document that may be published runs on every node, can be changed, and
// is there after a restart of a node and of the controller.
func TestLargestDocument(t *testing.T) {
	e2e.Slow(t)
	e2e.Virtual(t, func(t *testing.T) { publishProviders(t, mostProviders) })
}

func TestLargeDocument(t *testing.T) {
	e2e.Slow(t)
	e2e.Virtual(t, func(t *testing.T) { publishProviders(t, mostProviders/10) })
}

const mostProviders = 1210

func publishProviders(t *testing.T, count int) {
	const limits = "rate_limit: {global: {rate: 1000000}, per_ip: {rate: 1000000}}\n"
	b := start(t, 2, limits)
	var providers strings.Builder
	for i := range count {
		fmt.Fprintf(&providers, "  p%04d: {prefix: /provider/number/%04d, upstream: \"https://provider.of.that.number.example.org\", protocol: jsonrpc}\n", i, i)
	}
	everywhere := func(o clustertest.Outcome) {
		t.Helper()
		if o.Applied != o.Nodes {
			t.Fatalf("%+v", o)
		}
		b.Converged(2)
	}
	everywhere(b.Change("PUT", "/api/v1/config?wait=60s", limits+"providers:\n"+providers.String(), "If-Match", "*", "Content-Type", "application/yaml"))
	if size := len(b.API("GET", "/api/v1/config", "").Body); count == mostProviders && size < config.MaxSize*95/100 || size > config.MaxSize {
		t.Errorf("it has %d bytes of %d", size, config.MaxSize)
	}
	everywhere(b.Change("PUT", "/api/v1/limits/per_ip?wait=60s", `{"rate":800000}`))
	rig.Must(t, b.Nodes[1].Stop(context.Background()))
	rig.Must(t, b.StopController(context.Background()))
	rig.Must(t, b.StartController())
	rig.Must(t, b.RestartNode(1))
	b.Converged(2)
	everywhere(b.Change("PUT", "/api/v1/limits/per_ip?wait=60s", `{"rate":700000}`))
}
