// Package cluster tries a whole cluster from outside: a real controller with
// its NATS, real nodes, and the fake providers as the oracle. Where a process must
// be killed or frozen it runs the programs themselves.
//
// A few tests take longer when APIPROXY_LONG is set: outages of 20 s instead of 3,
// and 20 kills instead of 4.
package cluster

import (
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"apiproxy.internal/loadtest/cluster"
	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/porttest"
)

// The parallel tests mostly wait, so more of them run at once than there are processors. That does
// not hold for the slow ones, or under the race detector. A -parallel on the command line wins.
func TestMain(m *testing.M) {
	if !raceEnabled && os.Getenv("APIPROXY_SLOW") == "" {
		_ = flag.Set("test.parallel", fmt.Sprint(3*runtime.GOMAXPROCS(0)))
	}
	e2e.Main(m)
}

// long reports whether the tests may take their time.
func long() bool { return os.Getenv("APIPROXY_LONG") != "" }

// token is the admin token of all controllers here.
const token = "open-sesame"

// highLimits are limits that no test reaches by accident, so that a refusal is
// news.
const highLimits = `
rate_limit:
  global: {rate: 1000000}
  per_ip: {rate: 1000000}
  per_provider: {zerion: {rate: 1000000}, coingecko: {rate: 1000000}, alchemy: {rate: 1000000}}
`

// bench is a controller with nodes, and a client for them.
type bench struct {
	*e2e.Cluster
	*client
}

// start runs a controller and nodes with a configuration and waits until all of
// them follow it.
func start(t testing.TB, nodes int, yaml string, changes ...func(o *cluster.Options)) *bench {
	t.Helper()
	controlled := func(o *cluster.Options) { // it may stop, and start again at its addresses
		o.ControlListen, o.NATSListen, o.Token = porttest.Addr(t), porttest.Addr(t), token
	}
	c := e2e.Start(t, nodes, yaml, append([]func(o *cluster.Options){controlled}, changes...)...)
	return &bench{c, &client{c.Client, func() string { return c.ControlURL() }}}
}

func relays(o *cluster.Options) { o.Relays = true }

// client speaks with the controller's API too.
type client struct {
	*e2e.Client
	control func() string // base URL of the controller
}

// api calls the controller; the answer must be a 2xx.
func (c *client) api(method, path, body string, header ...string) e2e.Answer {
	c.T.Helper()
	a, err := c.Try(method, c.control()+path, body, append(header, "Authorization", "Bearer "+token)...)
	if err != nil || a.Status/100 != 2 {
		c.T.Fatalf("%s %s: %d %s %v", method, path, a.Status, a.Body, err)
	}
	return a
}

// outcome is what a change answers.
type outcome struct {
	Revision uint64 `json:"revision"`
	Nodes    int    `json:"nodes"`
	Applied  int    `json:"applied"`
	Pending  []struct {
		ID     string `json:"id"`
		Reason string `json:"reason"`
	} `json:"pending"`
}

// change puts or patches something.
func (c *client) change(method, path, body string, header ...string) (o outcome) {
	c.T.Helper()
	decode(c.T, c.api(method, path, body, header...).Body, &o)
	return o
}

// obeyed waits until a change through this controller reaches two nodes.
func (c *client) obeyed() {
	c.T.Helper()
	var a e2e.Answer
	var err error
	e2e.Eventually(c.T, "a controller leads, and both nodes obey it", func() bool {
		limit := fmt.Sprintf(`{"rate":%d}`, 800_000+rand.IntN(100_000)) // one that is in force already would be no change
		a, err = c.Try("PUT", c.control()+"/api/v1/limits/global?wait=1s", limit, "Authorization", "Bearer "+token)
		var o outcome
		return err == nil && a.Status == 200 && json.Unmarshal([]byte(a.Body), &o) == nil && o.Applied == 2
	}, func() string { return fmt.Sprintf("%d %s %v", a.Status, a.Body, err) })
}

func decode(t testing.TB, text string, into any) {
	t.Helper()
	if err := json.Unmarshal([]byte(text), into); err != nil {
		t.Fatalf("%v in %s", err, text)
	}
}

// breakerView is a breaker as the API shows it.
type breakerView struct {
	State  string `json:"state"`
	Forced *struct {
		State, Reason, Author string
		Until                 *time.Time
	} `json:"forced"`
}

func (c *client) breaker(provider string) breakerView {
	c.T.Helper()
	var all struct{ Breakers map[string]breakerView }
	decode(c.T, c.api("GET", "/api/v1/breakers", "").Body, &all)
	return all.Breakers[provider]
}

// metric is the value of a series at a node or controller; absent is 0.
func (c *client) metric(base, series string) float64 {
	c.T.Helper()
	return e2e.Series(c.T, c.Get(base+"/metrics").Body)[series]
}

// traffic sends requests to all nodes, evenly and without end, until it is ended.
type traffic struct {
	*rig.Traffic
	accepted []int // statuses
}

// send begins traffic of about rate requests per second over urls.
func (c *client) send(rate int, urls ...string) *traffic {
	return c.sendAccepting([]int{http.StatusOK}, rate, urls...)
}

// sendAccepting is send where other answers are no failures either.
func (c *client) sendAccepting(statuses []int, rate int, urls ...string) *traffic {
	const senders = 4
	return &traffic{accepted: statuses, Traffic: rig.Load{
		Schedule: rig.Rate(rate), MaxOpen: senders, MaxDelay: time.Second * senders / time.Duration(rate),
		Send: func(r rig.Request) rig.Response { return c.request("GET", urls[r.Number%len(urls)]) },
	}.Start(c.T.Context())}
}

// request is one of a load.
func (c *client) request(method, url string) rig.Response {
	a, err := c.Try(method, url, "")
	return rig.Response{Status: a.Status, Body: a.Body, Err: err}
}

// end stops the traffic when there was enough of it, and fails the test if a request
// failed. A fast machine is through with a test before much was sent.
func (tr *traffic) end(t testing.TB, atLeast int64) {
	t.Helper()
	rig.Poll(t.Context(), e2e.Patience, 5*time.Millisecond, func() bool { return int64(tr.Completed()) >= atLeast })
	results := tr.Stop()
	if failed := results.Without(tr.accepted...); len(failed) > 0 {
		t.Errorf("%d requests failed:\n%s", len(failed), failed.First())
	}
	t.Logf("%d requests", len(results))
	if n := int64(len(results)); n < atLeast {
		t.Errorf("only %d requests were sent, want %d at least", n, atLeast)
	}
}

// burst sends n requests to a URL at once and counts the statuses.
func (c *client) burst(n int, url string) map[int]int {
	c.T.Helper()
	statuses, _ := c.Burst(n, "GET", url)
	return statuses
}

// forget removes all that the controller, which has been stopped, has on disk.
func (b *bench) forget(t testing.TB) {
	t.Helper()
	if err := os.RemoveAll(filepath.Join(b.Dir, "controller")); err != nil {
		t.Fatal(err)
	}
}
