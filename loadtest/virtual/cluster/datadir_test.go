package cluster

import (
	"context"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"apiproxy.internal/dataplane/node"
	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/loadtest/internal/rig"
)

// Each file of a clustered node is damaged in turn. The node starts and serves every time, and the
// provider gets the whole month and no more.
func TestDamagedFilesOfAClusteredNode(t *testing.T) { e2e.Virtual(t, testDamagedFilesOfAClusteredNode) }

func testDamagedFilesOfAClusteredNode(t *testing.T) {
	const limit = 40
	yaml := clustertest.Plan("alchemy", "{limit: 40, per: month}", []int{1})
	b := start(t, 1, yaml, func(o *cluster.Options) {
		usual := o.Node
		o.Node = func(i int, o *node.Options) {
			usual(i, o)
			o.NodeID = ""
		}
	})
	clustertest.Judge(t, b.Provider, yaml)
	dir := filepath.Join(b.Dir, "node-1")
	serves := func() bool { return b.Get(b.URL(0)+"/alchemy/bytes/1").Status == http.StatusOK }
	stop := func() {
		rig.Must(t, b.Nodes[0].Stop(context.Background()))
	}
	b.Eventually("the node serves", serves)
	stop()
	names, _ := fs.Glob(os.DirFS(dir), "*")
	for _, name := range []string{"node-id", "cluster-id", "applied.json", "standby.json", "standby.json.new", "resume.json"} {
		if !slices.Contains(names, name) {
			t.Fatalf("%s is not among %v", name, names)
		}
	}
	for _, name := range append(names, "leases.json", "closures.json") {
		rig.Must(t, os.WriteFile(filepath.Join(dir, name), []byte(`{"format":{"ver`), 0o600))
		if err := b.RestartNode(0); err != nil {
			t.Fatalf("with a damaged %s: %v", name, err)
		}
		b.Eventually("the node serves with a damaged "+name, serves)
		stop()
	}
	rig.Must(t, b.RestartNode(0))
	b.Eventually("the month is served", func() bool { return !serves() && counted(t, b.Provider).Used >= limit*1000 })
	if used := counted(t, b.Provider).Used; used != limit*1000 {
		t.Errorf("the provider counted %s of %d", used, limit)
	}
}
