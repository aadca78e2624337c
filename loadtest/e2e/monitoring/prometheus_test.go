//go:build prometheus

package monitoring

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/testkit/porttest"
)

// A real Prometheus has an answer to every query while requests come. What an
// alert compares is asked for without the comparison.
func TestQueriesHaveAnswers(t *testing.T) {
	prometheus := tool(t, "prometheus")
	c := everything(t)
	rules, err := filepath.Abs(folder + "/alerts.yml")
	if err != nil {
		t.Fatal(err)
	}
	base := startPrometheus(t, prometheus, rules, []string{c.URL(0), c.URL(1)}, []string{c.ControlURL()})
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	go traffic(ctx, c)

	comparison := regexp.MustCompile(`\s*(?:[!=]=|[><]=?)\s*[0-9.]+`)
	for _, q := range queries(t) {
		if rare.MatchString(q.expr) {
			continue
		}
		expr := comparison.ReplaceAllString(q.expr, "")
		expr = strings.ReplaceAll(expr, `unless on (instance) api_proxy_coordination_mode{mode="standalone"}`, "")
		var last string
		if !rig.Poll(ctx, rig.Patience, 250*time.Millisecond, func() (ok bool) {
			ok, last = answered(t, base, expr)
			return ok
		}) {
			t.Errorf("%s: no data: %s: %s", q.from, expr, last)
		}
	}
}

func answered(t *testing.T, base, expr string) (bool, string) {
	body := get(t, base+"/api/v1/query?query="+url.QueryEscape(expr))
	var answer struct {
		Status string
		Data   struct{ Result []json.RawMessage }
	}
	if err := json.Unmarshal([]byte(body), &answer); err != nil {
		t.Fatalf("%v: %s", err, body)
	}
	return answer.Status == "success" && len(answer.Data.Result) > 0, body
}

// traffic is a request every few milliseconds until ctx ends. Some are wrong, one
// provider fails, and somebody looks at the API.
func traffic(ctx context.Context, c *cluster.Cluster) {
	paths := []string{"/zerion/test", "/coingecko/test", "/alchemy/status/503", "/zerion/status/404", "/nobody"}
	rig.Load{Schedule: rig.Rate(100), MaxOpen: 1, MaxDelay: 10 * time.Millisecond, Send: func(r rig.Request) rig.Response {
		url := c.URL(r.Number%2) + paths[r.Number%len(paths)]
		if strings.HasSuffix(url, "/404") { // A forecast needs paid requests.
			url += fmt.Sprint("?n=", r.Number)
		}
		if r.Number%50 == 0 {
			url = c.ControlURL() + "/api/v1/limits"
		}
		resp, err := http.Get(url)
		if err != nil {
			return rig.Response{Err: err}
		}
		defer resp.Body.Close()
		_, err = io.Copy(io.Discard, resp.Body)
		return rig.Response{Status: resp.StatusCode, Err: err}
	}}.Run(ctx)
}

// startPrometheus scrapes nodes and controllers, given by their base URLs, with files of
// rules and the job names of prometheus.yml, every half second.
func startPrometheus(t *testing.T, program, rules string, nodes, controllers []string) (base string) {
	t.Helper()
	dir := t.TempDir()
	config := fmt.Sprintf(`global: {scrape_interval: 500ms, evaluation_interval: 500ms}
rule_files: [%q]
scrape_configs:
  - job_name: api-proxy
    static_configs: [{targets: [%s]}]
  - job_name: control-plane
    static_configs: [{targets: [%s]}]
`, rules, hosts(nodes), hosts(controllers))
	file := filepath.Join(dir, "prometheus.yml")
	if err := os.WriteFile(file, []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	addr := porttest.Addr(t)
	p, err := rig.Run(program, nil, "--config.file="+file, "--storage.tsdb.path="+dir+"/data", "--web.listen-address="+addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Kill)
	base = "http://" + addr
	if !rig.Poll(t.Context(), rig.Patience, 50*time.Millisecond, func() bool {
		resp, err := http.Get(base + "/-/ready")
		if err != nil {
			return false
		}
		resp.Body.Close()
		return resp.StatusCode == http.StatusOK
	}) {
		t.Fatalf("Prometheus does not start:\n%s", p.Output())
	}
	return base
}

func hosts(bases []string) string {
	return strings.ReplaceAll(strings.Join(bases, ", "), "http://", "")
}
