package statusview

import (
	"strings"
	"testing"

	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/wire"
)

func TestPageNamesStaleResponsesAndDoubtfulSpares(t *testing.T) {
	served := status.Outcomes{Served: 2}
	got := plain(render(t, Page{Status: status.Document{
		Providers: map[string]status.Provider{"rpc": {StalePerSecond: 1, Outcomes: served, DoubtfulSpares: []string{"rpc/<b>"}}},
		Callers:   []status.Caller{{Name: "job", Outcomes: served}},
	}}))
	for _, want := range []string{"50 % stale responses", "100 % fresh or stale", "lagged recently: rpc/&lt;b&gt;"} {
		if !strings.Contains(got, want) {
			t.Errorf("the page lacks %q", want)
		}
	}
}

func TestPageSaysWhichUpstreamServes(t *testing.T) {
	chain := &status.Chain{Serving: wire.Serving{Upstream: "rpc/spare", Reason: "failed"}}
	got := plain(render(t, Page{Status: status.Document{
		Providers: map[string]status.Provider{"rpc": {Outcomes: status.Outcomes{Served: 2}, Chain: chain}},
	}}))
	if want := "rpc/spare serves (reason: failed)"; !strings.Contains(got, want) {
		t.Errorf("the page lacks %q", want)
	}
}
