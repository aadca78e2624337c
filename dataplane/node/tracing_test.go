package node

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"apiproxy.internal/shared/testkit/waittest"
)

// Tracing is switched on, moved and off while the node runs; what was recorded arrives,
// and the counts go on.
func TestTracingFollowsTheConfiguration(t *testing.T) {
	var first, second atomic.Int64
	collector := func(batches *atomic.Int64) *httptest.Server {
		s := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			batches.Add(1)
		}))
		t.Cleanup(s.Close)
		return s
	}
	b := start(t, nil)
	plain := b.yaml.get()
	openMetrics := func() (string, string) {
		req, err := http.NewRequest("GET", b.url("/metrics"), nil)
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("Accept", "application/openmetrics-text;version=1.0.0;q=0.5,text/plain;version=0.0.4;q=0.2,*/*;q=0.1")
		resp, err := b.client.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		if err != nil {
			t.Fatal(err)
		}
		kind, _, _ := strings.Cut(resp.Header.Get("Content-Type"), ";")
		return kind, string(body)
	}
	for i, step := range []struct {
		yaml  string
		kind  string // of /metrics, for those who take both
		spans string // exported when the next step begins
	}{
		{plain, "text/plain", "0"},
		{plain + "\ntracing: {endpoint: '" + collector(&first).URL + "', sample: 100%}\n", "application/openmetrics-text", "2"},
		{plain + "\ntracing: {endpoint: '" + collector(&second).URL + "/own/path', sample: 100%}\n", "application/openmetrics-text", "4"},
		{plain, "text/plain", "4"},
	} {
		b.yaml.set(step.yaml)
		if err := b.Reload(); err != nil {
			t.Fatal(err)
		}
		if resp, _ := b.get(fmt.Sprint("/up/", i)); resp.StatusCode != 200 {
			t.Errorf("step %d: %d", i, resp.StatusCode)
		}
		kind, page := openMetrics()
		if traced := step.kind != "text/plain"; kind != step.kind || strings.Contains(page, ` # {trace_id="`) != traced || strings.HasSuffix(page, "\n# EOF\n") != traced {
			t.Errorf("step %d: %s, %.3000s", i, kind, page)
		}
		b.yaml.set(plain)
		if err := b.Reload(); err != nil { // what waits is sent
			t.Fatal(err)
		}
		waittest.Until(t, "the spans are exported", func() bool {
			_, page := b.get("/metrics")
			return strings.Contains(page, `api_proxy_trace_spans_total{result="exported"} `+step.spans+"\n")
		})
	}
	if first.Load() != 1 || second.Load() != 1 {
		t.Errorf("%d and %d batches, want one each", first.Load(), second.Load())
	}
}

func TestSpansFollowTheEgressProxy(t *testing.T) {
	var batches, tunnels atomic.Int64
	collector := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { batches.Add(1) }))
	defer collector.Close()
	address := connectProxy(t, collector.Listener.Addr().String(), &tunnels)
	env := map[string]string{"NAME": "name", "PASSWORD": "p@ss"}
	yaml := new(text)
	use := func(noProxy string) {
		yaml.set(fmt.Sprintf(`proxy: {egress_proxy: {url: "http://%s", username_env: NAME, password_env: PASSWORD, no_proxy: [%s]}}
tracing: {endpoint: %q, sample: 100%%}
providers: {api: {upstream: "http://127.0.0.1:1", retry: {times: 0}}}`, address, noProxy, collector.URL))
	}
	use("example.com")
	b := start(t, func(o *Options) {
		o.Source, o.Lookup = yaml.source, func(name string) (string, bool) { return env[name], env[name] != "" }
	})
	for i, next := range []string{"127.0.0.1", "example.com"} {
		b.get("/api/x")
		use(next)
		if err := b.Reload(); err != nil { // Waiting spans still take the previous route.
			t.Fatal(err)
		}
		waittest.Until(t, "the spans arrive", func() bool { return batches.Load() > int64(i) })
	}
	if tunnels.Load() != 1 {
		t.Errorf("%d tunnels, want one for the first batch only", tunnels.Load())
	}
}
