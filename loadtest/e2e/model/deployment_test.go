package model

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/controlplane/client"
	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/process"
	"apiproxy.internal/shared/porttest"
	"apiproxy.internal/shared/status"
)

func TestMain(m *testing.M) { e2e.Main(m) }

const (
	adminToken = "admin-token-of-the-model-test"
	natsSecret = "APIPROXY_NATS_SECRET=nats-secret-of-the-model-test"
)

// server is a controller or a node. It keeps its address and data across restarts.
type server struct {
	*process.Process
	name, address, dir string
	faulty             bool           // frozen, or its disk is full
	api                *client.Client // of a controller
}

func (s *server) running() bool { return s.Process != nil && !s.Ended() }
func (s *server) healthy() bool { return s.running() && !s.faulty }

// deployment is one or three controllers with embedded NATS, and up to four nodes.
type deployment struct {
	t            *testing.T
	http         *e2e.Client
	seedFile     string
	keys         []string // environment of the nodes
	nats, routes []string
	size         int // controllers in use
	controllers  []*server
	nodes        []*server
}

func newDeployment(t *testing.T, document string, keys []string) *deployment {
	dir := t.TempDir()
	d := &deployment{
		t: t, http: e2e.NewClient(t), seedFile: filepath.Join(dir, "seed.yaml"), keys: keys,
		nats: porttest.Addrs(t, 3), routes: porttest.Addrs(t, 3),
	}
	d.must(os.WriteFile(d.seedFile, []byte(document), 0o600))
	newServer := func(kind string, i int) *server {
		name := fmt.Sprint(kind, "-", i+1)
		return &server{name: name, address: porttest.Addr(t), dir: filepath.Join(dir, name)}
	}
	for i := range 3 {
		c := newServer("controller", i)
		api, err := client.New(client.Options{URL: "http://" + c.address, Token: adminToken})
		d.must(err)
		t.Cleanup(api.Close)
		c.api, d.controllers = api, append(d.controllers, c)
	}
	for i := range 4 {
		d.nodes = append(d.nodes, newServer("node", i))
	}
	return d
}

func (d *deployment) start(controllers, nodes int) {
	d.t.Cleanup(func() {
		for _, s := range slices.Concat(d.nodes, d.controllers) {
			if s.Process == nil {
				continue
			}
			if s.Kill(); d.t.Failed() {
				lines := strings.Split(s.Output(), "\n")
				lines = lines[max(len(lines)-40, 0):]
				for i, line := range lines {
					lines[i] = line[:min(len(line), 300)]
				}
				d.t.Logf("end of the log of %s:\n%s", s.name, strings.Join(lines, "\n"))
			}
		}
	})
	d.size = controllers
	d.startControllers()
	d.leader()
	for _, n := range d.nodes[:nodes] {
		d.startNode(n)
	}
	d.converge()
}

func (d *deployment) must(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}

// eventually waits until check passes, and otherwise fails with its last error.
func (d *deployment) eventually(what string, check func() error) {
	d.t.Helper()
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	var err error
	e2e.Eventually(d.t, what, func() bool {
		if err = check(); err != nil {
			<-tick.C
		}
		return err == nil
	}, func() string { return err.Error() })
}

// startControllers starts those in use that do not run.
func (d *deployment) startControllers() {
	for i, c := range d.controllers[:d.size] {
		if c.running() {
			continue
		}
		args := []string{"--config", d.seedFile, "--listen", c.address, "--nats-listen", d.nats[i], "--data-dir", c.dir, "--log-dir", c.dir + "-logs"}
		if d.size > 1 {
			args = append(args, "--cluster-listen", d.routes[i], "--cluster-peers", strings.Join(d.routes, ","))
		}
		p, err := process.Run("controlplane", []string{natsSecret, "APIPROXY_CLUSTER_SECRET=route-secret-of-the-model-test", "APIPROXY_ADMIN_TOKEN=" + adminToken}, args...)
		d.must(err)
		c.Process = p
	}
}

var nodeStarted = regexp.MustCompile(`msg="(node started)"`)

func (d *deployment) startNode(n *server) {
	p, err := process.Run("dataplane", append([]string{natsSecret}, d.keys...),
		"--node-id", n.name, "--listen", n.address, "--nats-url", "nats://"+strings.Join(d.nats, ",nats://"),
		"--data-dir", n.dir, "--log-dir", n.dir+"-logs", "--drain-delay", "0s", "--debug-admitted-at")
	d.must(err)
	n.Process = p
	_, err = p.Find(nodeStarted)
	d.must(err)
}

func healthy(all []*server) []*server {
	return slices.DeleteFunc(slices.Clone(all), func(s *server) bool { return !s.healthy() })
}

func (d *deployment) status(c *server) (status.Document, error) {
	ctx, cancel := context.WithTimeout(d.t.Context(), 10*time.Second)
	defer cancel()
	response, err := c.api.Status(ctx)
	return response.Value, err
}

// leader waits until a healthy controller leads.
func (d *deployment) leader() (leader *server) {
	d.t.Helper()
	d.eventually("a leader", func() error {
		for _, leader = range healthy(d.controllers) {
			page, _ := d.http.Try("GET", "http://"+leader.address+"/metrics", "")
			if strings.Contains(page.Body, "\napi_proxy_control_leader 1\n") && strings.Contains(page.Body, "\napi_proxy_control_store_writable 1\n") {
				return nil
			}
		}
		return fmt.Errorf("none of %d healthy controllers leads", len(healthy(d.controllers)))
	})
	return leader
}

// converge waits until all stores are complete and all nodes run the newest revision.
func (d *deployment) converge() {
	d.t.Helper()
	d.eventually("convergence", func() (err error) {
		var doc status.Document
		for _, c := range d.controllers[:d.size] {
			if doc, err = d.status(c); err != nil {
				return fmt.Errorf("%s: %w", c.name, err)
			}
		}
		if d.size > 1 && (len(doc.Stores) != d.size || slices.ContainsFunc(doc.Stores, func(s status.Store) bool { return s.State != status.StoreAgrees })) {
			return fmt.Errorf("stores: %+v", doc.Stores)
		}
		for _, n := range healthy(d.nodes) {
			if !slices.ContainsFunc(doc.Nodes, func(x status.Node) bool {
				return x.ID == n.name && x.State == status.Live && x.Mode == status.Leased && x.Revision == doc.Config.Revision
			}) {
				return fmt.Errorf("%s at revision %d: %+v", n.name, doc.Config.Revision, doc.Nodes)
			}
		}
		return nil
	})
}
