package process

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/shared/testkit/porttest"
)

func withCoinGecko(t *testing.T, more string) string {
	t.Helper()
	return more + fmt.Sprintf(`
providers: {coingecko: {upstream: "http://%s/coingecko", cache_mode: default, auth: {type: header, header: x-cg-pro-api-key, value_env: COINGECKO_API_KEY}}}
`, startProvider(t).Addr())
}

// A Redis that became a replica shows in both gauges and the log, and requests are still served.
func TestRedisBecomesReplica(t *testing.T) {
	e2e.Slow(t)
	configuration := withCoinGecko(t, "proxy: {shared_cache_wait: 1s, cache_ttl: 10m}")
	redis := e2e.StartRedis(t)
	p := runIn(t, redis.Environment(), configuration, "-")
	for i, step := range []struct {
		primary []string
		gauge   float64
		logged  string
	}{
		{[]string{"no", "one"}, 1, ""},
		{[]string{"127.0.0.1", strconv.Itoa(porttest.Port(t))}, 0, "READONLY"},
		{[]string{"no", "one"}, 1, "the shared cache is back"},
	} {
		redis.Do(append([]string{"replicaof"}, step.primary...)...)
		p.Eventually(fmt.Sprint("gauges and log follow step ", i), func() bool {
			m := p.metrics()
			return m["api_proxy_redis_connected"] == step.gauge && m["api_proxy_shared_cache_up"] == step.gauge && strings.Contains(p.Output(), step.logged)
		})
		if status, body, err := p.get(fmt.Sprint("/coingecko/test?step=", i)); status != http.StatusOK || err != nil {
			t.Errorf("step %d: %d %s, %v", i, status, body, err)
		}
	}
}

func TestFullRedisIsLogged(t *testing.T) {
	e2e.Slow(t)
	redis := e2e.StartRedis(t)
	redis.Do("config", "set", "maxmemory", "1")
	p := runIn(t, redis.Environment(), withCoinGecko(t, ""), "-")
	p.Eventually("the node logs Redis's text, and still reads it", func() bool {
		if status, body, err := p.get("/coingecko/test"); status != http.StatusOK || err != nil {
			t.Fatalf("%d %s, %v", status, body, err)
		}
		return strings.Contains(p.Output(), "OOM command not allowed") && p.metrics()["api_proxy_redis_connected"] == 1
	})
	if n := strings.Count(p.Output(), "Redis refused"); n != 1 {
		t.Errorf("%d warnings:\n%s", n, p.Output())
	}
}

func TestCollectorWithCredentials(t *testing.T) {
	e2e.Slow(t)
	var got atomic.Value
	collector := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { got.Store(r.Header.Get("Authorization")) }))
	t.Cleanup(collector.Close)
	configuration := withCoinGecko(t, fmt.Sprintf("tracing: {endpoint: %q, sample: 100%%}", collector.URL))
	p := runIn(t, map[string]string{"OTEL_EXPORTER_OTLP_HEADERS": "authorization=Bearer%20s3cret"}, configuration, "-")
	if status, body, err := p.get("/coingecko/test"); status != http.StatusOK || err != nil {
		t.Fatalf("%d %s, %v", status, body, err)
	}
	p.Eventually("the collector gets the token", func() bool { return got.Load() == "Bearer s3cret" })
	if strings.Contains(p.Output(), "s3cret") {
		t.Error("the token is in the log")
	}
}

func TestSpansNameTheirServiceAndServerButNoKey(t *testing.T) {
	e2e.Slow(t)
	const key = "canary-0123456789abcdef"
	var spans atomic.Value
	spans.Store("")
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/traces" {
			batch, _ := io.ReadAll(r.Body)
			spans.Store(spans.Load().(string) + string(batch))
		}
	}))
	t.Cleanup(server.Close)
	egress := httptest.NewServer(e2e.TunnelTo(server.Listener.Addr().String()))
	t.Cleanup(egress.Close)
	configuration := fmt.Sprintf(`
tracing: {endpoint: %[1]q, sample: 100%%}
proxy: {egress_proxy: {url: %[3]q}}
providers:
  shop: {upstream: "http://%[2]s.shop.test:8545", auth: {type: query, param: key, value_env: SHOP_KEY}}
`, server.URL, key, egress.URL)
	p := runIn(t, map[string]string{"OTEL_SERVICE_NAME": "egress-staging", "SHOP_KEY": key}, configuration, "-")
	if _, _, err := p.get("/shop/item"); err != nil {
		t.Fatal(err)
	}
	p.Eventually("the collector gets the attempt", func() bool { return strings.Contains(spans.Load().(string), "api_proxy.upstream") })
	got := spans.Load().(string)
	for text, want := range map[string]bool{"egress-staging": true, "server.address": true, ".shop.test": true, "server.port": true, key: false} {
		if strings.Contains(got, text) != want {
			t.Errorf("%q in %q", text, got)
		}
	}
}
