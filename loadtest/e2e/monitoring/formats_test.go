//go:build prometheus

package monitoring

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/loadtest/internal/rig"
)

// Nodes write the text format, and OpenMetrics while tracing is on. Prometheus must accept both.
func TestBothFormatsAreScraped(t *testing.T) {
	prometheus := tool(t, "prometheus")
	collector := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(collector.Close)
	plain, traced := everything(t), everything(t)
	send(t, "PATCH", traced.ControlURL()+"/api/v1/config?wait=30s", `{"tracing":{"endpoint":"`+collector.URL+`","sample":"100%"}}`)
	get(t, plain.URL(0)+"/zerion/test")
	get(t, traced.URL(0)+"/zerion/test") // This makes an exemplar.
	base := startPrometheus(t, prometheus, t.TempDir()+"/*.yml", []string{plain.URL(0), traced.URL(0)}, []string{traced.ControlURL()})

	if !rig.Poll(t.Context(), rig.Patience, 100*time.Millisecond, func() bool {
		up, _ := answered(t, base, "sum(up) == 3 and count(go_info_ext) == 2")
		return up
	}) {
		t.Fatalf("a target is down: %s", get(t, base+"/api/v1/targets"))
	}
	// Only OpenMetrics names a counter's family without _total.
	for family, node := range map[string]string{"api_proxy_requests_total": plain.URL(0), "api_proxy_requests": traced.URL(0)} {
		if found := get(t, base+"/api/v1/targets/metadata?metric="+family); !strings.Contains(found, `"`+hosts([]string{node})+`"`) {
			t.Errorf("%s was scraped in the other format: %s", node, found)
		}
	}
}
