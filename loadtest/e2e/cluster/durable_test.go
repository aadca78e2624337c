package cluster

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"apiproxy.internal/controlplane/controller"
	"apiproxy.internal/dataplane/node"
	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/testkit/porttest"
)

// The manual's recovery from losing two of three controllers, at one that has never led and
// without any node that could help.
func TestFollowerRecoversAlone(t *testing.T) {
	t.Parallel()
	at, dirs, all := porttest.Addrs(t, 3), []string{t.TempDir(), t.TempDir(), t.TempDir()}, make([]*supervised, 3)
	e2e.Together(3, func(i int) { all[i] = peer(t, at, i, func(o *controller.Options) { o.DataDir = dirs[i] }) })
	c := all[0]
	c.ready()
	c.API("PUT", "/api/v1/config", clustertest.Monthly, "Content-Type", "application/yaml", "If-Match", "*")
	c.SetUsed(`{"used":4321}`)
	c.API("POST", "/api/v1/accounts/zerion/default/pause", "{}")
	last := slices.IndexFunc(all, func(s *supervised) bool { return !s.leads() })
	c.Eventually("the follower has copied it", func() bool {
		text, _ := os.ReadFile(filepath.Join(dirs[last], "config.json"))
		return bytes.Contains(text, []byte("4321000")) && bytes.Contains(text, []byte("account/zerion/default"))
	})
	all[last].Stop(context.Background())
	e2e.Together(3, func(i int) { all[i].Stop(context.Background()) })
	rig.Must(t, os.RemoveAll(filepath.Join(dirs[last], "nats-cluster")))
	alone := supervise(t, func(o *controller.Options) { o.DataDir = dirs[last] })
	alone.ready()
	const reserved = 2000 // what the lost leader may have handed out
	if a := alone.Account(); a.State != "paused" || a.Windows[0].Used < 4321 || a.Windows[0].Used > 4321+reserved {
		t.Errorf("%+v", a)
	}
}

func TestLastControllerToStopLosesNothing(t *testing.T) {
	e2e.Slow(t)
	t.Parallel()
	at, dirs, all := porttest.Addrs(t, 3), []string{t.TempDir(), t.TempDir(), t.TempDir()}, make([]*supervised, 3)
	nats := porttest.Addrs(t, 3)
	begin := func(i int) {
		all[i] = peer(t, at, i, func(o *controller.Options) { o.DataDir, o.NATSListen, o.NATSSecret = dirs[i], nats[i], "of-the-nodes" })
	}
	e2e.Together(3, begin)
	all[0].ready()
	all[0].API("PUT", "/api/v1/config", clustertest.Monthly, "Content-Type", "application/yaml", "If-Match", "*")
	o := node.DefaultOptions() // Units are reserved only for a node.
	o.NodeID, o.Listen, o.DataDir, o.LogDir = "node", "127.0.0.1:0", t.TempDir(), t.TempDir()
	o.NATSURL, o.NATSSecret, o.DrainDelay, o.DrainTimeout = "nats://"+nats[0], "of-the-nodes", 0, time.Second
	o.Lookup = func(string) (string, bool) { return "a-test-key", true }
	n, err := node.New(o)
	if err == nil {
		err = n.Start()
	}
	rig.Must(t, err)
	defer n.Stop(context.Background())
	all[0].Eventually("units are reserved", func() bool { return all[0].Account().Windows[0].Reserved > 0 })
	leader := slices.IndexFunc(all, (*supervised).leads)
	for i := range 3 {
		all[(leader+1+i)%3].Stop(context.Background())
	}
	e2e.Together(3, begin)
	all[0].ready()
	all[0].Eventually("nothing is used", func() bool {
		w := all[0].Account().Windows[0]
		return w.Used == 0 && w.Unaccounted == 0
	})
}
