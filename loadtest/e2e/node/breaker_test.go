package node

import (
	"testing"

	"apiproxy.internal/loadtest/fakeprovider"
)

const openLimits = `
rate_limit:
  per_ip: {rate: 100000}
  per_provider: {zerion: {rate: 100000}, coingecko: {rate: 100000}, alchemy: {rate: 100000}}
`

// plainBreakers are the default providers with breakers that count every failure and wait the whole timeout.
const plainBreakers = `
providers:
  zerion: {preset: zerion, count_500s: per_request, isolate_failures: {first_probe: 24h}}
  coingecko: {preset: coingecko}
  alchemy: {preset: alchemy, count_500s: per_request, isolate_failures: {first_probe: 24h}}
`

// A provider that always fails: five attempts open the breaker, then nothing is
// sent; after the timeout at most three probes are out at once; two successes
// close it.
func TestBreakerLifeCycle(t *testing.T) {
	b := start(t, 1, openLimits+plainBreakers+`
circuit_breaker: {failure_threshold: 5, success_threshold: 2, timeout: 1s, half_open_requests: 3}
`)
	b.Fault(fakeprovider.Fault{Provider: "zerion", ErrorRate: 1, Status: 507})
	for i := range 5 {
		if a := b.get("/zerion/test"); a.Status != 507 {
			t.Errorf("request %d: %d, want the provider's own 507", i, a.Status)
		}
	}
	for range 20 {
		a := b.get("/zerion/test")
		if a.Status != 503 || a.Header.Get("Retry-After") == "" || a.Header.Get("Content-Type") != "application/problem+json" {
			t.Fatalf("open: %d %v %s", a.Status, a.Header, a.Body)
		}
	}
	if got := b.Provider.Stats(fakeprovider.Zerion).Arrivals; got != 5 {
		t.Errorf("%d requests arrived, want the 5 that opened the breaker", got)
	}

	state := func() string { return b.Nodes[0].Status().Providers["zerion"].State }
	b.Eventually("half_open", func() bool { return state() == "half_open" })
	// The probes are out together until all others have been refused.
	hold := make(chan struct{})
	b.Fault(fakeprovider.Fault{Provider: "zerion", Hold: hold})
	var statuses map[int]int
	refused := `api_proxy_requests_error_total{provider="zerion",error_type="circuit_breaker"}`
	before := b.series()[refused]
	done := make(chan struct{})
	go func() { defer close(done); statuses, _ = b.volley(30, "GET", "/zerion/test") }()
	b.Eventually("27 refusals", func() bool { return b.series()[refused]-before >= 27 })
	b.Eventually("3 probes at the provider", func() bool { return b.Provider.Stats(fakeprovider.Zerion).MaxInFlight >= 3 })
	close(hold)
	<-done
	stats := b.Provider.Stats(fakeprovider.Zerion)
	if stats.MaxInFlight != 3 || statuses[200] != 3 || statuses[503] != 27 {
		t.Errorf("half-open: %v with at most %d in flight, want 3 probes and 27 refusals", statuses, stats.MaxInFlight)
	}
	if state() != "closed" {
		t.Errorf("after three good probes: %s", state())
	}
	if a := b.get("/zerion/test"); a.Status != 200 {
		t.Errorf("closed: %d", a.Status)
	}
}
