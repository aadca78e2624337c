//go:build compat && linux

package compat

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/loadtest/internal/rig"
)

const (
	gossipNodes = 100 // Each gets a request a second, and so writes its entry as often as it may.
	gossipTime  = 20 * time.Second
)

// BenchmarkGossip compares the CPU time of the current controller with two sets of nodes: current
// ones, and those of the last release without gossip.
func BenchmarkGossip(b *testing.B) {
	i := slices.IndexFunc(releases, func(r *build) bool { return r.name == "f43711ad" })
	if i < 0 {
		b.Skip("it needs the nodes of f43711ad")
	}
	var without, with float64
	for b.Loop() {
		without += controllerCores(b, releases[i])
		with += controllerCores(b, current)
	}
	b.ReportMetric(without/float64(b.N), "cores-without")
	b.ReportMetric(with/without, "ratio")
}

// controllerCores is what the controller uses with lightly loaded nodes of a build.
func controllerCores(b *testing.B, nodes *build) float64 {
	check := func(err error) {
		b.Helper()
		if err != nil {
			b.Fatal(err)
		}
	}
	upstream := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer upstream.Close()
	c := rig.NewForTest(b, rig.Options{
		Bin: current.bin, Seed: []byte(strings.ReplaceAll(withPlan, "UPSTREAM", upstream.URL)),
		Token: token, Secret: "secret-of-the-compat-tests", ControllerEnv: environment, NodeEnv: environment,
	}, 1, gossipNodes)
	defer c.Close()
	var connections []*rig.Connections
	for _, n := range c.Nodes {
		n.Program = nodes.program("dataplane")
		connections = append(connections, rig.NewConnections(n.Addr, 1))
	}
	check(c.Start())
	check(c.AwaitNodes(b.Context(), gossipNodes))
	load := rig.Load{Schedule: rig.Rate(gossipNodes), Send: func(r rig.Request) rig.Response {
		return connections[r.Number%gossipNodes].Send(http.MethodGet, "/paid/", "")
	}}

	load.Count = 5 * gossipNodes // The shares settle first.
	load.Run(b.Context())
	before, err := rig.ReadResources(c.Controllers[0].PID())
	check(err)
	load.Count = int(gossipTime.Seconds()) * gossipNodes
	results := load.Run(b.Context())
	after, err := rig.ReadResources(c.Controllers[0].PID())
	check(err)
	if refused := results.Without(http.StatusOK); len(refused) > 0 {
		b.Errorf("%d requests to nodes of %s were not served:\n%s", len(refused), nodes.name, refused.First())
	}
	for _, conn := range connections {
		conn.Close()
	}
	return (after.CPU - before.CPU).Seconds() / gossipTime.Seconds()
}
