package cluster

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/status"
)

const (
	secureLink   = "APIPROXY_SECURE_LINK=true"
	secureRoutes = "APIPROXY_SECURE_ROUTES=true"
	firstSecret  = "first-secret-of-the-nodes"
	secondSecret = "second-secret-of-the-nodes"
)

// linked is a cluster of real processes with two nodes, whose secrets are in files.
type linked struct {
	*rig.Cluster
	*clustertest.Admin
	secretFile, previousFile string
}

func startLinked(t *testing.T, controllers int, secret string, env ...string) *linked {
	upstream := e2e.NewServer(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	dir := t.TempDir()
	c := &linked{secretFile: filepath.Join(dir, "secret"), previousFile: filepath.Join(dir, "previous")}
	c.Admin = &clustertest.Admin{Client: e2e.NewClient(t), BaseURL: func() string { return c.Controllers[0].URL() }}
	rig.Must(c.T, os.WriteFile(c.secretFile, []byte(secret), 0o600))
	env = append(env, "ZERION_API_KEY=a-test-key", "APIPROXY_NATS_SECRET_FILE="+c.secretFile)
	c.Cluster = rig.StartForTest(t, rig.Options{
		Seed: []byte(strings.Replace(clustertest.Monthly, "http://127.0.0.1:1", upstream.URL, 1) + "proxy: {cache_size: 0}\n"), Token: clustertest.Token,
		NodeEnv: env, NodeFlags: []string{"--drain-timeout", "2s"},
		ControllerEnv: slices.Concat(env, []string{"APIPROXY_CLUSTER_SECRET=secret-of-the-routes", "APIPROXY_NATS_PREVIOUS_SECRET_FILE=" + c.previousFile}),
	}, controllers, 2)
	c.awaitReady(slices.Concat(c.Controllers, c.Nodes)...)
	c.Obeyed()
	return c
}

func (c *linked) awaitReady(servers ...*rig.Server) {
	c.T.Helper()
	for _, s := range servers {
		c.Eventually(s.Name+" is ready", func() bool { return c.Request("GET", s.URL()+"/ready").Status == http.StatusOK })
	}
}

// restart stops all the servers, calls whileStopped, and starts them together.
func (c *linked) restart(whileStopped func(), servers ...*rig.Server) {
	c.T.Helper()
	c.Transport.CloseIdleConnections()
	e2e.Together(len(servers), func(i int) {
		if err := servers[i].Stop(); err != nil {
			c.T.Error(err)
		}
	})
	whileStopped()
	for _, s := range servers {
		rig.Must(c.T, s.Launch())
	}
	c.awaitReady(servers...)
}

// awaitAdvice waits until the status has exactly this advice about the links.
func (c *linked) awaitAdvice(want ...string) {
	c.T.Helper()
	var got []string
	e2e.Eventually(c.T, fmt.Sprint("the advice ", want), func() bool {
		doc, err := c.Controllers[0].Status(c.T.Context())
		got = clustertest.LinkAdvice(doc)
		return err == nil && len(doc.Controllers) == len(c.Controllers) && slices.Equal(got, want)
	}, func() string { return fmt.Sprint(got) })
}

// measure logs the refusals and the longest time without a change during a step.
func (c *linked) measure(name string, step func()) {
	requests := c.StartTraffic(20, c.Nodes[0].URL()+"/zerion/x", c.Nodes[1].URL()+"/zerion/x")
	last := time.Now()
	changes := rig.Load{Schedule: rig.Rate(5), MaxOpen: 1, Send: func(r rig.Request) rig.Response {
		url := c.Controllers[r.Number%len(c.Controllers)].URL() + "/api/v1/limits/global"
		a, err := c.Try("PUT", url, fmt.Sprintf(`{"rate":%d}`, 100_000+r.Number), "Authorization", "Bearer "+clustertest.Token)
		return rig.Response{Status: a.Status, Err: err}
	}}.Start(c.T.Context())
	step()
	c.Obeyed()
	var longest time.Duration
	for _, r := range append(changes.Stop().With(http.StatusOK), rig.Result{Sent: time.Now()}) {
		longest = max(longest, r.Sent.Add(r.Took).Sub(last))
		last = r.Sent.Add(r.Took)
	}
	all := requests.Stop()
	refused := all.Without(http.StatusOK)
	c.T.Logf("%s: %d of %d requests refused, no change for %v\n%s", name, len(refused), len(all), longest.Round(100*time.Millisecond), refused.First())
}

// The log has the figure that the manual states.
func TestThreeControllersSwitchToSecureLinks(t *testing.T) {
	e2e.Slow(t)
	plain := []string{"APIPROXY_SECURE_LINK=false", "APIPROXY_SECURE_ROUTES=false"}
	isPlain := func(variable string) bool { return slices.Contains(plain, variable) }
	c := startLinked(t, 3, firstSecret, plain...)
	c.awaitAdvice("secure_routes_off")
	c.NodeEnv = slices.DeleteFunc(c.NodeEnv, isPlain)
	for _, n := range c.Nodes {
		c.restart(func() {}, n)
	}
	c.ControllerEnv = append(c.ControllerEnv, secureLink)
	c.measure("--secure-link, one by one", func() {
		for _, s := range c.Controllers {
			c.restart(func() {}, s)
			c.Obeyed()
		}
	})
	c.ControllerEnv = slices.DeleteFunc(c.ControllerEnv, isPlain)
	c.measure("--secure-routes, all at once", func() { c.restart(func() {}, c.Controllers...) })
	c.awaitAdvice()
}

func TestThreeControllersRotateTheSecretAndRecover(t *testing.T) {
	e2e.Slow(t)
	c := startLinked(t, 3, firstSecret, secureLink, secureRoutes)
	c.restartNodesWithOwnFile()
	requests := c.StartTraffic(20, c.Nodes[0].URL()+"/zerion/x", c.Nodes[1].URL()+"/zerion/x")
	rig.Must(c.T, os.WriteFile(c.previousFile, []byte(firstSecret), 0o600))
	rig.Must(c.T, os.WriteFile(c.secretFile, []byte(secondSecret), 0o600))
	c.awaitAdvice("node_previous_secret node-1 node-2")
	rig.Must(c.T, os.WriteFile(c.secretFile+"-of-nodes", []byte(secondSecret), 0o600))
	c.awaitAdvice()
	rig.Must(c.T, os.Remove(c.previousFile))
	c.Change("PUT", "/api/v1/limits/global?wait=30s", `{"rate":777}`)
	requests.End(t, 50)

	c.restart(func() {
		for _, s := range c.Controllers {
			rig.Must(c.T, os.RemoveAll(s.Dir))
		}
	}, c.Controllers...)
	c.Eventually("the recovery is in the audit", func() bool {
		a, _ := c.Try("GET", c.BaseURL()+"/api/v1/audit", "", "Authorization", "Bearer "+clustertest.Token)
		return strings.Contains(a.Body, "recovered revision")
	})
	// The audit shows a revision when it is stored, and the status when it is in force.
	c.Eventually("the recovered limit is in force", func() bool {
		global := c.Status(c.BaseURL()).Limits.Global
		return global != nil && global.Rate == 777
	})
}

// restartNodesWithOwnFile lets a test replace the controllers' secret before that of the nodes.
func (c *linked) restartNodesWithOwnFile() {
	rig.Must(c.T, os.WriteFile(c.secretFile+"-of-nodes", []byte(firstSecret), 0o600))
	c.NodeFlags = append(c.NodeFlags, "--nats-secret-file", c.secretFile+"-of-nodes")
	c.restart(func() {}, c.Nodes...)
	c.Obeyed()
}

func TestThreeControllersAndAnotherCluster(t *testing.T) {
	e2e.Slow(t)
	own := startLinked(t, 3, firstSecret) // A secret turns --secure-link on.
	other := startLinked(t, 1, secondSecret, secureLink)
	for rate := range 3 {
		other.Change("PUT", "/api/v1/limits/per_ip?wait=30s", fmt.Sprintf(`{"rate":%d}`, 700+rate))
	}
	isOwn := func(doc status.Document) bool { return doc.Limits.PerIP == nil }

	// A node is led to the other cluster's controller.
	misled := own.Nodes[1]
	misled.Flags = []string{"--nats-url", other.NATSURL()}
	rig.Must(t, misled.Stop())
	rig.Must(t, misled.Start())
	own.Eventually("the node refuses the controller", func() bool { return strings.Contains(misled.Output(), "needs the same secret") })
	if !isOwn(own.Status(misled.URL())) {
		t.Error("the node runs the other cluster's configuration")
	}

	// The own cluster begins again from its seed, and that node has the other cluster's data.
	rig.Must(t, other.Stop())
	rig.Must(t, own.Stop())
	for _, s := range slices.Concat(own.Controllers, own.Nodes) {
		rig.Must(t, os.RemoveAll(s.Dir))
	}
	misled.Flags = nil
	rig.Must(t, os.Rename(other.Nodes[1].Dir, misled.Dir))
	rig.Must(t, own.Start())
	own.awaitReady(own.Controllers...)
	rig.Must(t, own.AwaitNodes(t.Context(), 2))
	own.Eventually("all run the own configuration", func() bool { return isOwn(own.Status(misled.URL())) })
	if !isOwn(own.Status(own.BaseURL())) {
		t.Error("the cluster runs the other cluster's configuration")
	}
}
