//go:build compat

package compat

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/rig"
)

// environment has the secrets that the documents name, and the switch that three controllers of 0.13.0
// and older need for the routes that later releases have by default.
var environment = []string{
	"KEY=key-in-use", "LEAKED=key-leaked", "PAUSED=key-paused", "JOB=" + jobToken, "BARRED=" + barredToken, "APIPROXY_SECURE_ROUTES=true",
}

const (
	token       = "token-of-the-compat-tests"
	jobToken    = "token-of-the-caller-with-a-budget"
	barredToken = "token-of-the-disabled-caller"
)

// cluster is controllers and nodes of any builds, and an upstream. Without controllers its
// nodes are standalone.
type cluster struct {
	*e2e.Client
	t                  *testing.T
	servers            *rig.Cluster
	controllers, nodes []*server
	sent               atomic.Int64 // requests to /paid at the upstream
}

// server is a controller or a node whose program is replaced.
type server struct {
	*rig.Server
	program    string
	inRotation sync.RWMutex // the load holds it for each request
}

// startCluster starts a build with a document, in which UPSTREAM stands for the upstream.
func startCluster(t *testing.T, b *build, controllers, nodes int, document string) *cluster {
	c := &cluster{Client: e2e.NewClient(t), t: t}
	upstream := httptest.NewServer(http.HandlerFunc(c.upstream))
	t.Cleanup(upstream.Close)
	c.servers = rig.StartForTest(t, rig.Options{
		Bin: b.bin, Seed: []byte(strings.ReplaceAll(document, "UPSTREAM", upstream.URL)),
		Token: token, Secret: "secret-of-the-compat-tests", ControllerEnv: environment, NodeEnv: environment,
		NodeFlags: []string{"--drain-timeout", "5s"}, // A node that stops without a controller waits for so long.
	}, controllers, 0)
	for _, s := range c.servers.Controllers {
		c.controllers = append(c.controllers, &server{Server: s, program: "controlplane"})
		c.awaitStatus(s.URL()+"/ready", http.StatusOK)
	}
	for range nodes {
		s, err := c.servers.AddNode()
		rig.Must(t, err)
		c.nodes = append(c.nodes, &server{Server: s, program: "dataplane"})
	}
	for _, s := range c.nodes {
		c.awaitStatus(s.URL()+"/ready", http.StatusOK)
	}
	if controllers > 0 && nodes > 0 && b.hasCallers() {
		c.servers.AwaitShares(t)
	}
	return c
}

func (c *cluster) upstream(w http.ResponseWriter, r *http.Request) {
	switch r.URL.Path {
	case "/paid":
		c.sent.Add(1)
		if key := r.Header.Get("X-Key"); !strings.HasSuffix(key, "key-in-use") {
			c.t.Errorf("the upstream got the key %q", key)
		}
	case "/capped":
		w.Header().Set("Month-Limit", "160")
	case "/spent":
		w.WriteHeader(http.StatusPaymentRequired)
	}
	if strings.HasPrefix(r.URL.Path, "/failing/") {
		w.WriteHeader(http.StatusBadGateway)
	}
}

// replace restarts servers with a build, one after the other. As behind a balancer, a node
// gets no requests from its stop until it is ready.
func (c *cluster) replace(b *build, servers ...*server) {
	for _, s := range servers {
		c.restart(s, b, func() {})
	}
}

// stopAndReplace stops all servers, the nodes first, and starts them with a build.
func (c *cluster) stopAndReplace(b *build) {
	c.Transport.CloseIdleConnections()
	rig.Must(c.t, c.servers.Stop())
	for _, group := range [][]*server{c.controllers, c.nodes} {
		for _, s := range group {
			s.Program = b.program(s.program)
			rig.Must(c.t, s.Launch())
		}
		for _, s := range group {
			c.awaitStatus(s.URL()+"/ready", http.StatusOK)
		}
	}
}

func (c *cluster) restart(s *server, b *build, whileStopped func()) {
	s.inRotation.Lock()
	defer s.inRotation.Unlock()
	c.Transport.CloseIdleConnections()
	rig.Must(c.t, s.Stop())
	whileStopped()
	s.Program = b.program(s.program)
	rig.Must(c.t, s.Launch())
	c.awaitStatus(s.URL()+"/ready", http.StatusOK)
}

func (c *cluster) awaitStatus(url string, status int) {
	c.t.Helper()
	var last e2e.Answer
	e2e.Eventually(c.t, fmt.Sprint(status, " from ", url), func() bool {
		last, _ = c.Try("GET", url, "")
		return last.Status == status
	}, func() string { return fmt.Sprint(last) })
}

// call uses the API. It repeats a call that got 503, which promises that nothing was changed.
func (c *cluster) call(method, path, body string) (response e2e.Answer) {
	c.t.Helper()
	c.Eventually("a leader", func() bool {
		var err error
		response, err = c.Try(method, c.controllers[0].URL()+"/api/v1"+path, body, "Authorization", "Bearer "+token)
		rig.Must(c.t, err)
		return response.Status != http.StatusServiceUnavailable
	})
	return response
}

// api is a call that must succeed.
func (c *cluster) api(method, path, body string) string {
	c.t.Helper()
	response := c.call(method, path, body)
	if response.Status != http.StatusOK {
		c.t.Fatalf("%s %s: %d %s", method, path, response.Status, response.Body)
	}
	return response.Body
}

func decode[T any](t *testing.T, text string) (v T) {
	t.Helper()
	rig.Must(t, json.Unmarshal([]byte(text), &v))
	return v
}
