package cluster

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/shared/status"
)

const estimated = `
rate_limit: {}
plans:
  llm:
    windows: {year: {limit: 1000, per: 8000h}}
    quantities: {output: {at: [usage.out], estimate: {request: [max_tokens]}}}
    costs: [{path: "*", cost_per: {output: 1}}]
providers:
  llm: {upstream: %q, plan: llm, max_wait: 20s}
`

// An estimate in flight is not used yet: it neither shows as used, which notifications go by,
// nor sends callers of any node away until the reset.
func TestEstimateInFlightIsNotSpent(t *testing.T) { e2e.Virtual(t, testEstimateInFlightIsNotSpent) }

func testEstimateInFlightIsNotSpent(t *testing.T) {
	arrived, finish := make(chan struct{}), make(chan struct{})
	provider := e2e.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/slow" {
			close(arrived)
			<-finish
		}
		fmt.Fprint(w, `{"usage":{"out":100}}`)
	}))
	b := start(t, 2, fmt.Sprintf(estimated, provider.URL))
	var requests sync.WaitGroup
	defer requests.Wait()
	release := sync.OnceFunc(func() { close(finish) })
	defer release()
	send := func(node int, path string, tokens int, wait string) e2e.Answer {
		a, err := b.Try("POST", b.URL(node)+"/llm"+path, fmt.Sprintf(`{"max_tokens":%d}`, tokens), "X-Proxy-Max-Wait", wait)
		if err != nil {
			t.Error(err)
		}
		return a
	}
	serve := func(node int, path string, tokens int) {
		if a := send(node, path, tokens, "20s"); a.Status != 200 {
			t.Errorf("%d tokens at node %d: %d %s", tokens, node, a.Status, a.Body)
		}
	}
	shows := func(what string, holds func(p status.Provider, w status.Window) bool) {
		t.Helper()
		var doc status.Document
		e2e.Eventually(t, what, func() bool {
			doc = status.Document{}
			clustertest.Decode(t, b.API("GET", "/status", "", "Accept", "application/json").Body, &doc)
			p := doc.Providers["llm"]
			return len(p.Accounts) == 1 && holds(p, p.Accounts[0].Windows[0])
		}, func() string { return fmt.Sprintf("%+v", doc.Providers["llm"]) })
	}

	requests.Go(func() { serve(0, "/slow", 900) })
	<-arrived
	shows("the estimate is reserved", func(_ status.Provider, w status.Window) bool { return w.Used == 0 && w.Reserved >= 900 })
	for node := range 2 {
		var a e2e.Answer
		e2e.Eventually(t, "the refusal is a short one", func() bool {
			a = send(node, "/fast", 500, "0")
			return a.Status == 429 && a.Header.Get("Retry-After") == "1" && strings.Contains(a.Body, "requests in flight have reserved 900")
		}, func() string { return a.Body })
	}
	for _, node := range []int{0, 1, 1, 1} { // together they exceed the limit
		requests.Go(func() { serve(node, "/fast", 400) })
	}
	shows("all wait", func(p status.Provider, _ status.Window) bool { return p.Waiting == 4 })
	serve(1, "/fast", 100) // it fits, and passes them
	release()
	requests.Wait()

	shows("what was stated is used", func(_ status.Provider, w status.Window) bool { return w.Used == 600 })
	for i := range 4 { // An estimate above the rest is served, until the rest is really used.
		serve(i%2, "/fast", 401)
	}
	shows("all is used", func(_ status.Provider, w status.Window) bool { return w.Used == 1000 })
	for node := range 2 {
		b.Cluster.Client.Eventually("a spent window waits for the reset", func() bool {
			return send(node, "/fast", 1, "0").Header.Get("X-Should-Retry") == "false"
		})
	}
}
