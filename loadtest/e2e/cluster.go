package e2e

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"apiproxy.internal/dataplane/node"
	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/host"
	"apiproxy.internal/shared/host/hosttest"
)

// Cluster is nodes in this process, with a controller or without, the fake providers
// behind them, and a client.
type Cluster struct {
	*cluster.Cluster
	Client *Client
	Dir    string // all data and logs: Dir/node-1, Dir/controller

	hosts *hosts
}

// hosts are the machines of a cluster in virtual time.
type hosts struct {
	mu     sync.Mutex
	byName map[string]*hosttest.Host
}

// Start runs nodes with a configuration until the end of the test. With a controller,
// which an option asks for, it waits until all nodes follow it.
func Start(t testing.TB, nodes int, yaml string, changes ...func(o *cluster.Options)) *Cluster {
	t.Helper()
	c := Launch(t, nodes, yaml, changes...)
	if c.Controller == nil {
		return c
	}
	c.Converged(nodes)
	if bubbleOf(t) == nil { // In virtual time, the machine's load cannot delay the shares.
		rig.AwaitShares(t, nodes, c.Controller.Status)
	}
	return c
}

// Launch is Start without waiting for the nodes.
func Launch(t testing.TB, nodes int, yaml string, changes ...func(o *cluster.Options)) *Cluster {
	t.Helper()
	avoidMidnight(t)
	dir := dataDir(t)
	o := cluster.Options{
		Nodes: nodes, Listen: "127.0.0.1:0", ProviderListen: "127.0.0.1:0",
		Config: Document(t, yaml), Dir: dir, LogDir: dir,
		Node: func(_ int, o *node.Options) { o.DrainDelay = 0 },
	}
	for _, change := range changes {
		change(&o)
	}
	c := &Cluster{Client: NewClient(t), Dir: o.Dir, hosts: &hosts{byName: map[string]*hosttest.Host{}}}
	if bubbleOf(t) != nil {
		o.Relays = false // Links take their place.
		o.Host = func(name string) host.Host {
			h := c.host(name)
			h.Resume() // It may have crashed.
			return h
		}
	}
	started, err := cluster.Start(o)
	if err != nil {
		t.Fatal(err)
	}
	c.Cluster = started
	c.Client.State = c.state
	t.Cleanup(func() {
		c.Client.Transport.CloseIdleConnections() // a node waits for its connections when it stops
		if err := started.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	})
	return c
}

// Document parses a configuration. Unless it speaks of the cache there is none: what is
// counted at the providers must get there. If it restricts callers, requests without a token are
// allowed unless it says otherwise.
func Document(t testing.TB, yaml string) *config.Document {
	t.Helper()
	doc, _, err := config.Parse([]byte(yaml))
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(yaml, "cache_") {
		doc.Proxy.CacheSize = 0
	}
	if len(doc.EscapableCallers()) > 0 {
		doc.Proxy.UnknownCallers = config.UnknownAllow
	}
	return doc
}

// Converged waits until that many nodes follow the controller at its newest revision.
func (c *Cluster) Converged(nodes int) {
	c.Client.T.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), Patience)
	defer cancel()
	if err := c.WaitConverged(ctx, nodes); err != nil {
		c.Client.T.Fatal(err)
	}
}

// state is how the cluster sees itself.
func (c *Cluster) state() string {
	doc := c.Nodes[0].Status()
	if c.Controller != nil {
		doc = c.Controller.Status()
	}
	text, _ := json.Marshal(doc)
	return string(text)
}

// Fault makes the fake providers misbehave.
func (c *Cluster) Fault(f fakeprovider.Fault) {
	c.Client.T.Helper()
	if err := c.Provider.SetFault(f); err != nil {
		c.Client.T.Fatal(err)
	}
}

// URLs are the addresses of a path at all nodes.
func (c *Cluster) URLs(path string) (all []string) {
	for i := range c.Nodes {
		all = append(all, c.URL(i)+path)
	}
	return all
}

// Log is what "node-1" or "controller" has written to one of its logs.
func (c *Cluster) Log(who, file string) string {
	c.Client.T.Helper()
	text, err := os.ReadFile(filepath.Join(c.Dir, who, file))
	if err != nil {
		c.Client.T.Fatal(err)
	}
	return string(text)
}
