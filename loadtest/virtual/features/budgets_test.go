// These tests check budgets of tokens in virtual time, on a standalone node and on three nodes.

package features

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/budgettest"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/status"
)

// servers are a standalone node, or several nodes with a controller.
type servers struct {
	*e2e.Cluster
	nodes int
}

func (c *servers) start(t *testing.T, yaml string, env map[string]string) *budgettest.Deployment {
	clustered := c.nodes > 1
	c.Cluster = e2e.Start(t, c.nodes, yaml, func(o *cluster.Options) {
		o.Config.Proxy.CacheSize = config.Default().Proxy.CacheSize
		o.Lookup = func(name string) (string, bool) { return env[name], env[name] != "" }
		if clustered {
			e2e.Controlled(o)
		}
	})
	d := &budgettest.Deployment{Nodes: c.URLs(""), StatusURL: c.URL(0)}
	if clustered {
		d.StatusURL = c.ControlURL()
	}
	d.Stop = func() {
		for _, n := range c.Nodes {
			rig.Must(t, n.Stop(t.Context()))
		}
		if clustered {
			rig.Must(t, c.StopController(t.Context()))
		}
	}
	d.Kill = func() {
		if clustered {
			c.CrashController()
		}
		for i := range c.Nodes {
			c.CrashNode(i)
		}
	}
	d.Launch = func() {
		if clustered {
			rig.Must(t, c.StartController())
		}
		for i := range c.Nodes {
			rig.Must(t, c.RestartNode(i))
		}
		if clustered {
			c.Converged(c.nodes)
		}
	}
	return d
}

func TestBudgets(t *testing.T) {
	for name, c := range map[string]*servers{"standalone": {nodes: 1}, "three nodes": {nodes: 3}} {
		e2e.RunVirtual(t, name, func(t *testing.T) { budgettest.Run(t, c.start) })
	}
}

// Requests end just after the controller is killed, so their refunds go to a leader that is gone.
func TestRefundsSurviveTheController(t *testing.T) { e2e.Virtual(t, testRefundsSurviveTheController) }

func testRefundsSurviveTheController(t *testing.T) {
	c := &servers{nodes: 3}
	tm := budgettest.Deploy(t, c.start, budgettest.YearOf("2M"))[0]
	tm.Hold(24, budgettest.Order{MaxTokens: 64_000, Cost: 50}, true)
	c.CrashController()
	tm.Finish()

	a, _ := tm.Chat(budgettest.Order{MaxTokens: 3_000_000, Cost: 50}, "X-Proxy-Max-Wait", "0")
	if a.Status != http.StatusTooManyRequests || a.Header.Get("Retry-After") != "1" {
		t.Errorf("without a leader, an estimate above the rest got %d, Retry-After %q: %s", a.Status, a.Header.Get("Retry-After"), a.Body)
	}

	rig.Must(t, c.StartController())
	c.Converged(3)
	tm.ShowsTheBill()
	tm.Serve(budgettest.Order{MaxTokens: 1_990_000, Cost: 1_990_000})
	tm.ShowsTheBill()
}

// The upload has reserved the most that an estimate can, at the budget and at the account. So it
// needs nothing more from a leader.
func TestUploadOutlastsTheController(t *testing.T) { e2e.Virtual(t, testUploadOutlastsTheController) }

func testUploadOutlastsTheController(t *testing.T) {
	c := &servers{nodes: 3}
	tm := budgettest.Deploy(t, c.start, budgettest.YearOf("50k"))[0]
	body, err := json.Marshal(budgettest.Order{MaxTokens: 20_000_000, Cost: 1000, Input: strings.Repeat("word ", 200_000)})
	rig.Must(t, err)
	reader, upload := io.Pipe()
	defer upload.Close()
	// No rule reads the body on this route, so the node does not hold it.
	request, err := http.NewRequestWithContext(t.Context(), "POST", c.URL(0)+"/"+tm.Name+"/responses/compact", reader)
	rig.Must(t, err)
	request.Header.Set("Authorization", "Bearer "+tm.Token())
	request.Header.Set("Content-Type", "application/json")
	result := make(chan string, 1)
	go func() {
		response, err := tm.Transport.RoundTrip(request)
		if err != nil {
			result <- err.Error()
			return
		}
		defer response.Body.Close()
		text, _ := io.ReadAll(response.Body)
		result <- fmt.Sprint(response.StatusCode, " ", string(text))
	}()

	_, err = upload.Write(body[:len(body)/2])
	rig.Must(t, err)
	tm.Eventually("the provider is reading the request", func() bool { return tm.Begun.Load() == 1 })
	c.CrashController()
	tm.Eventually("the node has no leader", func() bool {
		return c.Nodes[0].Status().Nodes[0].Mode == status.Holding
	})
	_, _ = upload.Write(body[len(body)/2:]) // The response says why this fails.
	rig.Must(t, upload.Close())
	got := <-result
	if !strings.HasPrefix(got, "200 ") {
		t.Error(got)
	}
}
