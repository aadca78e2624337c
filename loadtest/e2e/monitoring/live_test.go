package monitoring

import (
	"context"
	"io"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/dataplane/node"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/config"
)

// ours are the names of metrics in an expression.
var ours = regexp.MustCompile(`\b(?:api_proxy|process|go)_[a-z0-9_]+`)

// rare are metrics that are there from their first event on, or only for a chain with a spare.
var rare = regexp.MustCompile(`\bapi_proxy_(control_breaker_transitions_total|chain_failover)\b`)

// everything is a cluster that has all metrics.
func everything(t *testing.T) *cluster.Cluster {
	t.Helper()
	doc := withPlan(t)
	capped := doc.Providers["coingecko"]
	capped.MaxConcurrent = 100
	doc.Providers["coingecko"] = capped
	return start(t, doc, func(i int, o *node.Options) {
		if o.DrainDelay = 0; i == 0 {
			o.Lookup = withRedis(o.Lookup)
		}
	})
}

func start(t *testing.T, doc *config.Document, change func(i int, o *node.Options)) *cluster.Cluster {
	t.Helper()
	rig.AvoidMidnight(t)
	c, err := cluster.Start(cluster.Options{Nodes: 2, Config: doc, Listen: "127.0.0.1:0", ProviderListen: "127.0.0.1:0", ControlListen: "127.0.0.1:0", Dir: t.TempDir(), LogDir: t.TempDir(),
		Lookup: os.LookupEnv, Node: change})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Stop(context.Background()) })
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if err := c.WaitConverged(ctx, 2); err != nil {
		t.Fatal(err)
	}
	return c
}

// withPlan is the presets with a plan whose month is spent soon.
func withPlan(t *testing.T) *config.Document {
	t.Helper()
	parsed, _, err := config.Parse([]byte(`
plans: {small: {windows: {month: {limit: 300, per: month}}}}
providers: {zerion: {upstream: "http://127.0.0.1:1", plan: small}}`))
	if err != nil {
		t.Fatal(err)
	}
	doc := config.Default()
	zerion := doc.Providers["zerion"]
	zerion.Plan = "small"
	doc.Plans, doc.Providers["zerion"] = parsed.Plans, zerion
	return doc
}

// withRedis lets a node look for a Redis that is away: it has all metrics of one.
func withRedis(lookup func(string) (string, bool)) func(string) (string, bool) {
	return func(name string) (string, bool) {
		if value := map[string]string{"REDIS_ENABLED": "true", "REDIS_HOST": "127.0.0.1", "REDIS_PORT": "1"}[name]; value != "" {
			return value, true
		}
		return lookup(name)
	}
}

func get(t *testing.T, url string) string {
	t.Helper()
	resp, err := http.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(body)
}

func send(t *testing.T, method, url, body string) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		answer, _ := io.ReadAll(resp.Body)
		t.Fatalf("%s %s: %d %s", method, url, resp.StatusCode, answer)
	}
}

// Every metric that a query names is one that a node or the controller has.
func TestMetricsExist(t *testing.T) {
	c := everything(t)
	send(t, "PATCH", c.ControlURL()+"/api/v1/config?wait=5s", `{"providers":{"zerion":{"plan":"zerion-developer","max_concurrent":4}}}`)
	send(t, "PUT", c.ControlURL()+"/api/v1/accounts/zerion/default/windows/month/used?wait=5s", `{"used":60000}`) // a window that is spent has all metrics
	get(t, c.URL(0)+"/zerion/test")                                                                               // some families come with the first request
	get(t, c.ControlURL()+"/api/v1/limits")
	text := get(t, c.URL(0)+"/metrics") + "\n" + get(t, c.ControlURL()+"/metrics")
	for _, q := range queries(t) {
		names := ours.FindAllString(q.expr, -1)
		if len(names) == 0 && !strings.Contains(q.expr, "up{") {
			t.Errorf("%s: %s asks for nothing of ours", q.from, q.expr)
		}
		for _, name := range names {
			if !rare.MatchString(name) && !strings.Contains(text, "\n"+name+"{") && !strings.Contains(text, "\n"+name+" ") && !strings.Contains(text, "# TYPE "+name+" ") {
				t.Errorf("%s: there is no metric %s", q.from, name)
			}
		}
	}
}
