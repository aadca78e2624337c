package model

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"apiproxy.internal/controlplane/client"
	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider"
)

// The leader and a node freeze together, after more revisions than the history keeps.
func TestSilentNodeAndFrozenLeader(t *testing.T) {
	e2e.Slow(t)
	t.Parallel()
	provider := fakeprovider.New(fakeprovider.Options{})
	if err := provider.Start("127.0.0.1:0"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(provider.Close)
	document := func(limits string) string {
		return fmt.Sprintf(`
rate_limit: {%s}
providers:
  zerion: {prefix: /zerion/, upstream: "http://%s/zerion", plan: zerion-developer, auth: {type: basic, username_env: KEY}}
`, limits, provider.Addr())
	}
	first := document("global: {rate: 90, burst: 100}")
	d := newDeployment(t, "", first, []string{"KEY=" + fakeprovider.DemoZerionKey})
	d.must(provider.Enforce(e2e.Document(t, first), func(string) (string, bool) { return fakeprovider.DemoZerionKey, true }, false))
	d.start(3, 3)
	publish := func(limits string) {
		_, err := d.leader().api.Replace(t.Context(), []byte(document(limits)), client.Change{Wait: 10 * time.Second})
		d.must(err)
	}
	served := func(when string) {
		for i := range 6 {
			d.eventually("a response "+when, func() error {
				if r := d.http.Get(fmt.Sprintf("http://%s/zerion/test?at=%d", d.nodes[1+i%2].Addr, time.Now().UnixNano())); r.Status != 200 {
					return fmt.Errorf("%d %s", r.Status, r.Body)
				}
				return nil
			})
		}
	}
	for i := range 66 {
		publish(fmt.Sprintf("global: {rate: 90, burst: %d}", 101+i))
	}
	served("before the fault")

	for _, s := range []*server{d.nodes[0], d.leader()} {
		d.must(s.Signal(syscall.SIGSTOP))
		s.faulty = true
	}
	frozen, leader := time.Now(), d.leader()
	served("after the takeover")
	t.Logf("served again %v after the freeze", time.Since(frozen).Round(time.Second))
	publish("global: {rate: 900, burst: 1000}, per_provider: {zerion: {rate: 50, burst: 50}}")
	served("under a new limit")

	doc, err := d.status(leader)
	d.must(err)
	w := doc.Withheld
	if len(w) != 3 || w[0].Node != "node-1" || w[0].Limit != "global" || w[0].Rate > 90 || w[0].EndsInSeconds > 616 {
		t.Fatalf("withheld: %+v", w)
	}
	if w[1].Node != "node-1" || w[1].Limit != "window/zerion/default/second" || w[1].Ratio > 0.34 {
		t.Errorf("its standby share: %+v", w[1])
	}
	if w[2].Node != "node-1" || w[2].Limit != "window/zerion/default/day" || w[2].Ratio > 0.17 {
		t.Errorf("its share of the day: %+v", w[2])
	}
	page, err := d.http.Try("GET", "http://"+leader.Addr+"/status", "", "Accept", "text/html")
	if err != nil || !strings.Contains(page.Body, "apiproxy nodes forget node-1") {
		t.Errorf("the page does not name the command; %v", err)
	}
	series := e2e.Series(t, d.http.Get("http://"+leader.Addr+"/metrics").Body)
	if got := series[`api_proxy_control_withheld_ratio{node="node-1"}`]; got != w[1].Ratio {
		t.Errorf("the metric is %v, want %v", got, w[1].Ratio)
	}
	_, err = leader.api.Forget(t.Context(), "node-1", "frozen for good")
	d.must(err)
	if doc, err = d.status(leader); err != nil || len(doc.Withheld) > 0 {
		t.Errorf("withheld for a forgotten node: %+v, %v", doc.Withheld, err)
	}
	for _, w := range provider.Usage(true)[0].Windows {
		if w.Over() > 0 {
			t.Errorf("over the limit: %+v", w)
		}
	}
}
