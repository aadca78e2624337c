package cluster

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"apiproxy.internal/controlplane/controller"
	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/testkit/porttest"
)

// supervised is one of several controllers, and a client for its API.
type supervised struct {
	*controller.Supervisor
	*clustertest.Admin
}

// supervise starts one more controller.
func supervise(t *testing.T, change func(o *controller.Options)) *supervised {
	t.Helper()
	o := controller.DefaultOptions()
	o.Listen, o.NATSListen, o.AdminToken = porttest.Addr(t), "127.0.0.1:0", clustertest.Token
	o.DataDir, o.LogDir = t.TempDir(), t.TempDir()
	change(&o)
	c, err := controller.NewSupervisor(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Stop(context.Background()) })
	if err := c.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	return &supervised{c, &clustertest.Admin{Client: e2e.NewClient(t), BaseURL: func() string { return "http://" + o.Listen }}}
}

// ready waits until the controller can answer calls.
func (s *supervised) ready() {
	s.T.Helper()
	var last string
	e2e.Eventually(s.T, "a controller is ready", func() bool {
		a, err := s.Try("GET", s.BaseURL()+"/ready", "")
		if err != nil {
			last = err.Error()
			return false
		}
		last = a.Body
		return a.Status == 200
	}, func() string { return last })
}

func (s *supervised) leads() bool {
	var doc status.Document
	a, err := s.Try("GET", s.BaseURL()+"/status", "")
	return err == nil && json.Unmarshal([]byte(a.Body), &doc) == nil &&
		slices.ContainsFunc(doc.Controllers, func(c status.Controller) bool { return c.Leads && c.Address == s.Addr().String() })
}

// Of several controllers one leads. Every call works at each, and when the one that leads
// ends, another one does: the nodes serve and run what is published then.
func TestSeveralControllers(t *testing.T) {
	t.Parallel()
	s := startNATS(t)
	b := start(t, 2, clustertest.HighLimits, s.use)
	external := func(o *controller.Options) { o.NATSURL = s.forController }
	first, second := supervise(t, external), supervise(t, external)
	requests := b.StartTraffic(60, b.URLs("/zerion/test")...)
	for i, c := range []*supervised{first, second} {
		if o := c.Change("PUT", "/api/v1/limits/global?wait=30s", `{"rate":`+strings.Repeat("9", 5+i)+`}`); o.Applied != 2 {
			t.Errorf("through controller %d: %+v", i, o)
		}
		if a, err := c.Try("PUT", c.BaseURL()+"/api/v1/limits/global", `{"rate":5}`, "Authorization", "Bearer wrong"); err != nil || a.Status != 401 {
			t.Errorf("a wrong token: %d %v", a.Status, err)
		}
	}
	b.Eventually("all controllers are listed", func() bool {
		var doc status.Document
		return json.Unmarshal([]byte(first.API("GET", "/status", "").Body), &doc) == nil && len(doc.Controllers) == 3 && doc.Controllers[0].Leads
	})
	if err := b.StopController(context.Background()); err != nil {
		t.Fatal(err)
	}
	first.Obeyed()
	second.Obeyed()
	if err := first.Stop(context.Background()); err != nil {
		t.Error(err)
	}
	second.Obeyed()
	requests.End(t, 50)
}
