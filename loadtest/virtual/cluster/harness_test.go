// Package cluster tests a controller, its NATS and nodes from outside, in virtual time.
package cluster

import (
	"os"
	"path/filepath"
	"testing"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/loadtest/internal/rig"
)

func TestMain(m *testing.M) { e2e.Main(m) }

// bench carries the helpers that only this package needs.
type bench struct{ *clustertest.Bench }

// start runs a controller and nodes with a configuration, and waits until all of them follow it.
func start(t testing.TB, nodes int, yaml string, changes ...func(o *cluster.Options)) *bench {
	t.Helper()
	return &bench{clustertest.Start(t, nodes, yaml, changes...)}
}

// forget removes all that the controller, which has been stopped, has on disk.
func (b *bench) forget(t testing.TB) {
	t.Helper()
	rig.Must(t, os.RemoveAll(filepath.Join(b.Dir, "controller")))
}
