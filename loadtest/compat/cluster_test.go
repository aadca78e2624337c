//go:build compat

package compat

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/process"
	"apiproxy.internal/shared/porttest"
)

var environment = []string{"APIPROXY_NATS_SECRET=secret-of-the-compat-tests", "APIPROXY_ADMIN_TOKEN=" + token,
	"KEY=key-in-use", "LEAKED=key-leaked", "PAUSED=key-paused", "JOB=" + jobToken, "BARRED=" + barredToken}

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
	controllers, nodes []*server
	sent               atomic.Int64 // requests to /paid at the upstream
}

// server keeps its address and data when its program is replaced.
type server struct {
	program, url, dir string
	args              []string
	process           *process.Process
	inRotation        sync.RWMutex // the load holds it for each request
}

// startCluster starts a build with a document, in which UPSTREAM stands for the upstream.
func startCluster(t *testing.T, b *build, controllers, nodes int, document string) *cluster {
	c := &cluster{Client: e2e.NewClient(t), t: t}
	upstream := httptest.NewServer(http.HandlerFunc(c.upstream))
	t.Cleanup(upstream.Close)
	file := filepath.Join(t.TempDir(), "config.yaml")
	must(t, os.WriteFile(file, []byte(strings.ReplaceAll(document, "UPSTREAM", upstream.URL)), 0o600))

	nats, peers := porttest.Addrs(t, controllers), porttest.Addrs(t, controllers)
	for i := range controllers {
		args := []string{"--config", file, "--nats-listen", nats[i]}
		if controllers > 1 {
			args = append(args, "--cluster-listen", peers[i], "--cluster-peers", strings.Join(peers, ","))
		}
		c.controllers = append(c.controllers, c.add(b, "controlplane", args...))
	}
	for _, s := range c.controllers {
		c.awaitStatus(s.url+"/ready", http.StatusOK)
	}
	source := "--config=" + file
	if controllers > 0 {
		source = "--nats-url=nats://" + strings.Join(nats, ",nats://")
	}
	for i := range nodes {
		c.nodes = append(c.nodes, c.add(b, "dataplane", source, "--node-id", fmt.Sprint("node-", i+1), "--drain-delay", "0s"))
	}
	for _, s := range c.nodes {
		c.awaitStatus(s.url+"/ready", http.StatusOK)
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
	case "/spent":
		w.WriteHeader(http.StatusPaymentRequired)
	}
}

func (c *cluster) add(b *build, program string, args ...string) *server {
	addr, dir := porttest.Addr(c.t), c.t.TempDir()
	s := &server{program: program, url: "http://" + addr, dir: dir, args: append(args, "--listen", addr, "--data-dir", dir, "--log-dir", dir)}
	c.start(s, b)
	return s
}

func (c *cluster) start(s *server, b *build) {
	p, err := process.RunFile(b.program(s.program), environment, s.args...)
	must(c.t, err)
	s.process = p
	c.t.Cleanup(func() {
		p.Kill()
		if out := p.Output(); c.t.Failed() {
			c.t.Logf("%s of %s at %s:\n%s", s.program, b.name, s.url, out[max(0, len(out)-2000):])
		}
	})
}

// replace restarts servers with a build, one after the other. As behind a balancer, a node
// gets no requests from its stop until it is ready.
func (c *cluster) replace(b *build, servers ...*server) {
	for _, s := range servers {
		c.restart(s, b, func() {})
	}
}

func (c *cluster) restart(s *server, b *build, whileStopped func()) {
	s.inRotation.Lock()
	defer s.inRotation.Unlock()
	c.Transport.CloseIdleConnections()
	must(c.t, s.process.Stop())
	whileStopped()
	c.start(s, b)
	c.awaitStatus(s.url+"/ready", http.StatusOK)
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
		response, err = c.Try(method, c.controllers[0].url+"/api/v1"+path, body, "Authorization", "Bearer "+token)
		must(c.t, err)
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
	must(t, json.Unmarshal([]byte(text), &v))
	return v
}
