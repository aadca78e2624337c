package node

import (
	"context"
	"net/http"
	"strings"
	"testing"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider"
)

const waitingProviders = `
providers: {zerion: {preset: zerion, max_wait: 5m}}
`

// A stop does not wait for a turn that is minutes away, and cuts nothing off.
func TestStopEndsWaits(t *testing.T) {
	b := start(t, 1, "rate_limit: {per_provider: {zerion: {rate: 15/h, burst: 1}}}"+waitingProviders)
	base := b.URL(0)
	b.get("/zerion/test?n=1")
	response := make(chan e2e.Answer)
	go func() {
		a, _ := b.Try("GET", base+"/zerion/test?n=2", "")
		response <- a
	}()
	b.Eventually("a waiting request", func() bool {
		return strings.Contains(b.Get(base+"/metrics").Body, `api_proxy_waiting_requests{provider="zerion"} 1`)
	})
	if err := b.Nodes[0].Stop(context.Background()); err != nil {
		t.Error(err)
	}
	if a := <-response; a.Status != http.StatusServiceUnavailable || a.Header.Get("Retry-After") == "" || b.Provider.Stats(fakeprovider.Zerion).Arrivals != 1 {
		t.Errorf("%d %s", a.Status, a.Body)
	}
}
