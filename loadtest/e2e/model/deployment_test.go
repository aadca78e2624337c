package model

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/controlplane/client"
	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/testkit/waittest"
)

func TestMain(m *testing.M) { e2e.Main(m) }

const adminToken = "admin-token-of-the-model-test"

// server is a controller or a node.
type server struct {
	*rig.Server
	faulty bool           // frozen, or its disk is full
	api    *client.Client // of a controller
}

func (s *server) healthy() bool { return s.Running() && !s.faulty }

// deployment is one or three controllers with embedded NATS, and up to four nodes.
type deployment struct {
	t           *testing.T
	http        *e2e.Client
	cluster     *rig.Cluster
	size        int // controllers in use
	controllers []*server
	nodes       []*server
}

// newDeployment gives the nodes keys as their environment. bin is as in rig.Options.
func newDeployment(t *testing.T, bin, document string, keys []string) *deployment {
	d := &deployment{t: t, http: e2e.NewClient(t)}
	d.cluster = rig.NewForTest(t, rig.Options{
		Bin: bin, Seed: []byte(document), Token: adminToken, Secret: "nats-secret-of-the-model-test",
		ControllerEnv: []string{"APIPROXY_CLUSTER_SECRET=route-secret-of-the-model-test"},
		NodeEnv:       keys, NodeFlags: []string{"--debug-admitted-at"},
	}, 3, 4)
	for _, s := range d.cluster.Controllers {
		api, err := client.New(client.Options{URL: s.URL(), Token: adminToken})
		d.must(err)
		t.Cleanup(api.Close)
		d.controllers = append(d.controllers, &server{Server: s, api: api})
	}
	for _, s := range d.cluster.Nodes {
		d.nodes = append(d.nodes, &server{Server: s})
	}
	return d
}

func (d *deployment) start(controllers, nodes int) {
	d.size = controllers
	d.startControllers()
	d.leader()
	for _, n := range d.nodes[:nodes] {
		d.must(n.Start())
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
	var err error
	waittest.Until(d.t, what, func() bool {
		err = check()
		return err == nil
	}, func() string { return err.Error() })
}

// startControllers starts those in use that do not run.
func (d *deployment) startControllers() {
	d.cluster.Alone = d.size == 1
	for _, c := range d.controllers[:d.size] {
		if !c.Running() {
			d.must(c.Launch())
		}
	}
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
			page, _ := d.http.Try("GET", "http://"+leader.Addr+"/metrics", "")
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
				return fmt.Errorf("%s: %w", c.Name, err)
			}
		}
		if d.size > 1 && (len(doc.Stores) != d.size || slices.ContainsFunc(doc.Stores, func(s status.Store) bool { return s.State != status.StoreAgrees })) {
			return fmt.Errorf("stores: %+v", doc.Stores)
		}
		for _, n := range healthy(d.nodes) {
			if !slices.ContainsFunc(doc.Nodes, func(x status.Node) bool {
				return x.ID == n.Name && x.State == status.Live && x.Mode == status.Leased && x.Revision == doc.Config.Revision
			}) {
				return fmt.Errorf("%s at revision %d: %+v", n.Name, doc.Config.Revision, doc.Nodes)
			}
		}
		return nil
	})
}
