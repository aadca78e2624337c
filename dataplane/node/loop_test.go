package node

import (
	"os"
	"strings"
	"testing"

	"apiproxy.internal/shared/wire"
)

// A provider whose upstream leads back to the node costs each node on the way one
// request, whoever is between.
func TestLoops(t *testing.T) {
	for _, row := range []struct {
		name     string
		clusters []string // of the nodes on the circle; empty = each its own
		logged   []int    // requests at each
	}{
		{"directly", []string{""}, []int{2}},
		{"over another node", []string{"same", "same"}, []int{1, 1}},
		{"over another cluster", []string{"", ""}, []int{2, 1}},
		{"over two others", []string{"x", "y", "z"}, []int{2, 1, 1}},
	} {
		t.Run(row.name, func(t *testing.T) {
			var nodes []*bench
			for _, id := range row.clusters {
				nodes = append(nodes, start(t, func(o *Options) { o.ClusterID = id }))
			}
			for i, n := range nodes {
				next := nodes[(i+1)%len(nodes)].url("/up")
				n.yaml.set(unlimited + `providers: {up: {upstream: "` + next + `", retry: {times: 2}}}`)
				if err := n.Reload(); err != nil {
					t.Fatal(err)
				}
			}
			for _, method := range []string{"GET", "POST"} {
				resp, body := nodes[0].do(method, nodes[0].url("/up/x"))
				if resp.StatusCode != 508 || !strings.Contains(body, `"error_type":"loop"`) {
					t.Errorf("%s: %s %s", method, resp.Status, body)
				}
			}
			for i, n := range nodes {
				if err := n.Stop(t.Context()); err != nil {
					t.Error(err)
				}
				if got := strings.Count(n.logFile("access.log"), "\n"); got != 2*row.logged[i] {
					t.Errorf("node %d had %d requests for two, want %d:\n%s", i, got, 2*row.logged[i], n.logFile("access.log"))
				}
			}
		})
	}
}

// The id of a node on its own is made once; the controller's replaces it and stays.
func TestClusterID(t *testing.T) {
	b := newBench(t, nil)
	own := *b.via.Load()
	restart := func(clusterID string) {
		if err := b.Stop(t.Context()); err != nil {
			t.Fatal(err)
		}
		dir := b.options.DataDir
		b = newBench(t, func(o *Options) { o.DataDir, o.ClusterID = dir, clusterID })
	}
	restart("")
	if *b.via.Load() != own {
		t.Errorf("%q after a start with %q", *b.via.Load(), own)
	}
	b.joinCluster("told")
	restart("")
	if *b.via.Load() != "1.1 api-proxy-told" {
		t.Errorf("%q after the controller told another", *b.via.Load())
	}
	restart("set")
	if b.joinCluster("other"); *b.via.Load() != "1.1 api-proxy-set" {
		t.Errorf("%q, but --cluster-id is set", *b.via.Load())
	}
	restart("")
	if err := os.WriteFile(b.dataFile("cluster-id"), []byte("a b\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if id := b.clusterID(); !wire.ValidNode(id) || id == "told" {
		t.Errorf("%q from a damaged file", id)
	}
}
