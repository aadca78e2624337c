package process

import (
	"fmt"
	"net/http"
	"strings"
	"syscall"
	"testing"

	"apiproxy.internal/loadtest/fakeprovider"
)

// reload sends SIGHUP and waits until the configuration was read again.
func (p *program) reload() {
	p.T.Helper()
	reloads := func() int { return strings.Count(p.Output(), `msg="configuration reloaded"`) }
	before := reloads()
	if err := p.Signal(syscall.SIGHUP); err != nil {
		p.T.Fatal(err)
	}
	p.Eventually("a reload", func() bool { return reloads() > before })
}

// A hundred reloads while requests go on at a rate above the provider's limit:
// nobody notices, and nothing that a node remembers is forgotten.
func TestReloadStorm(t *testing.T) {
	const reloads, perSecond, rate, burst = 100, 300, 200, 50
	provider := startProvider(t)
	p := run(t, fmt.Sprintf(`
rate_limit:
  per_provider: {zerion: {rate: %d, burst: %d}}
circuit_breaker: {failure_threshold: 5, timeout: 1h}
proxy: {cache_size: 0}
providers:
  zerion: {upstream: "http://%s/zerion", auth: {type: basic, username_env: ZERION_API_KEY}}
  coingecko: {upstream: "http://%[3]s/coingecko", retry: {times: 0}, auth: {type: header, header: x-cg-pro-api-key, value_env: COINGECKO_API_KEY}}
`, rate, burst, provider.Addr()), t.TempDir(), "--debug-admitted-at")

	for range 5 {
		if status, _, err := p.get("/coingecko/status/500"); status != http.StatusInternalServerError {
			t.Fatalf("status %d, %v", status, err)
		}
	}
	l := p.load(perSecond, "/zerion/test")
	for range reloads {
		p.reload()
		l.after(t, perSecond/100)
	}
	results := l.Stop()

	var admitted []int64
	conns := map[uint32]bool{}
	for _, a := range provider.Arrivals(fakeprovider.Zerion) {
		admitted = append(admitted, a.AdmittedNS)
		conns[a.Conn] = true
	}
	excess, _, _ := fakeprovider.Excess(admitted, rate, burst)
	t.Logf("%d reloads: %v; worst window %.2f below rate*T+burst; %d upstream connections", reloads, results, -excess, len(conns))
	if failed := results.Without(http.StatusOK, http.StatusTooManyRequests); len(failed) > 0 {
		t.Errorf("want only 200 and 429; failures: %v", failed.First())
	}
	if len(results.With(http.StatusTooManyRequests)) == 0 || len(admitted) != len(results.With(http.StatusOK)) {
		t.Errorf("%d arrived; want as many as got 200, and some refused", len(admitted))
	}
	if excess > 1e-3 {
		t.Errorf("%.3f requests above rate*T+burst in some window: a reload refilled the bucket", excess)
	}
	if len(conns) > workers {
		t.Errorf("%d upstream connections for %d callers: a reload dropped some", len(conns), workers)
	}
	if status, _, _ := p.get("/coingecko/test"); status != http.StatusServiceUnavailable {
		t.Errorf("status %d of the provider whose breaker had opened, want 503", status)
	}
}
