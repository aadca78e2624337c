// Package clustertest has what the cluster tests in real and in virtual time share.
package clustertest

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/shared/explain"
	"apiproxy.internal/shared/status"
)

// Explained is the controller's explanation of a request.
func (b *Bench) Explained(id string) explain.Request {
	b.T.Helper()
	var answer struct{ Requests []explain.Request }
	b.Eventually("a node has the record of "+id, func() bool {
		a, err := b.Try("GET", b.BaseURL()+"/api/v1/explain?request_id="+id, "", "Authorization", "Bearer "+Token)
		return err == nil && a.Status == 200 && json.Unmarshal([]byte(a.Body), &answer) == nil
	})
	if len(answer.Requests) != 1 {
		b.T.Fatalf("%s: %+v", id, answer)
	}
	return answer.Requests[0]
}

// Token is the admin token of all controllers here.
const Token = "open-sesame"

// HighLimits are limits that no test reaches by accident, so that a refusal is
// news.
const HighLimits = `
rate_limit:
  global: {rate: 1000000}
  per_ip: {rate: 1000000}
  per_provider: {zerion: {rate: 1000000}, coingecko: {rate: 1000000}, alchemy: {rate: 1000000}}
`

// Bench is a controller with nodes, and a client for them.
type Bench struct {
	*e2e.Cluster
	*Admin
}

// NewBench adds a client for the admin API to a cluster.
func NewBench(c *e2e.Cluster) *Bench {
	return &Bench{Cluster: c, Admin: &Admin{Client: c.Client, BaseURL: c.ControlURL}}
}

// Start runs a controller and nodes with a configuration, and waits until all of them follow it.
func Start(t testing.TB, nodes int, yaml string, changes ...func(o *cluster.Options)) *Bench {
	t.Helper()
	withToken := func(o *cluster.Options) { o.Token = Token }
	return NewBench(e2e.Start(t, nodes, yaml, slices.Insert(changes, 0, e2e.Controlled, withToken)...))
}

// Admin speaks with the controller's API too.
type Admin struct {
	*e2e.Client
	BaseURL func() string // base URL of the controller
}

// API calls the controller; the answer must be a 2xx.
func (c *Admin) API(method, path, body string, header ...string) e2e.Answer {
	c.T.Helper()
	a, err := c.Try(method, c.BaseURL()+path, body, append(header, "Authorization", "Bearer "+Token)...)
	if err != nil || a.Status/100 != 2 {
		c.T.Fatalf("%s %s: %d %s %v", method, path, a.Status, a.Body, err)
	}
	return a
}

// Outcome is what a change answers.
type Outcome struct {
	Revision uint64 `json:"revision"`
	Nodes    int    `json:"nodes"`
	Applied  int    `json:"applied"`
	Pending  []struct {
		ID     string `json:"id"`
		Reason string `json:"reason"`
	} `json:"pending"`
}

// Change puts or patches something.
func (c *Admin) Change(method, path, body string, header ...string) (o Outcome) {
	c.T.Helper()
	Decode(c.T, c.API(method, path, body, header...).Body, &o)
	return o
}

// Obeyed waits until a change through this controller reaches two nodes.
func (c *Admin) Obeyed() {
	c.T.Helper()
	var a e2e.Answer
	var err error
	e2e.Eventually(c.T, "a controller leads, and both nodes obey it", func() bool {
		limit := fmt.Sprintf(`{"rate":%d}`, 800_000+rand.IntN(100_000)) //nolint:gosec // It only has to differ from the limit in force.
		a, err = c.Try("PUT", c.BaseURL()+"/api/v1/limits/global?wait=1s", limit, "Authorization", "Bearer "+Token)
		var o Outcome
		return err == nil && a.Status == 200 && json.Unmarshal([]byte(a.Body), &o) == nil && o.Applied == 2
	}, func() string { return fmt.Sprintf("%d %s %v", a.Status, a.Body, err) })
}

// Decode parses JSON or fails the test.
func Decode(t testing.TB, text string, into any) {
	t.Helper()
	if err := json.Unmarshal([]byte(text), into); err != nil {
		t.Fatalf("%v in %s", err, text)
	}
}

// Metric is the value of a series at a node or controller; absent is 0.
func (c *Admin) Metric(base, series string) float64 {
	c.T.Helper()
	return e2e.Series(c.T, c.Get(base+"/metrics").Body)[series]
}

// Node is a node as the controller sees it.
func (c *Admin) Node(id string) (found status.Node) {
	for _, n := range c.Status(c.BaseURL()).Nodes {
		if n.ID == id {
			found = n
		}
	}
	return found
}

// Status is the status of the node or controller at base.
func (c *Admin) Status(base string) (doc status.Document) {
	c.T.Helper()
	Decode(c.T, c.Get(base+"/status?format=json").Body, &doc)
	return doc
}
