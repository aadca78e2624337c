package e2e

import (
	"context"
	"log/slog"
	"sync"
	"testing"
	"time"

	"apiproxy.internal/dataplane/node"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/host/hosttest"
)

// Node is a node in this process whose peers are the test's own.
type Node struct {
	*node.Node
	Host *hosttest.Host // nil in real time
	Dir  string         // its data and logs
	Log  *Log           // what it says of itself
	Stop func()         // fails the test unless the end is clean; idempotent. The logs are complete then
}

// StartNode runs a node with a configuration until the end of the test, which hears from
// it from a level on. change changes its options first.
func StartNode(t testing.TB, doc *config.Document, level slog.Level, change func(o *node.Options)) *Node {
	t.Helper()
	avoidMidnight(t)
	n := &Node{Dir: dataDir(t), Log: new(Log)}
	o := node.DefaultOptions()
	o.Source = func() (*config.Document, []config.Problem, string, error) { return doc, nil, "test", nil }
	o.NodeID, o.Listen, o.DataDir, o.LogDir = "node-1", "127.0.0.1:0", n.Dir, n.Dir
	o.DrainDelay, o.DrainTimeout = 0, 10*time.Second
	o.Log = slog.NewJSONHandler(n.Log, &slog.HandlerOptions{Level: level})
	if bubbleOf(t) != nil {
		n.Host = NewHost(t, o.NodeID)
		o.Host = n.Host
	}
	change(&o)
	var err error
	if n.Node, err = node.New(o); err != nil {
		t.Fatal(err)
	}
	if err := n.Start(); err != nil {
		t.Fatal(err)
	}
	n.Stop = sync.OnceFunc(func() {
		if err := n.Node.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(n.Stop)
	return n
}
