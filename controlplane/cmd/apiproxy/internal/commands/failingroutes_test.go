package commands

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestClosedBreakerShowsFailingRoutes(t *testing.T) {
	controller := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		const entries = `{"rpc":{"state":"closed","failures":1,"failing_routes":["eth_call","eth_getLogs"]}}`
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"breakers":%s,"providers":{"rpc":{"breaker":{"state":"closed"},"failing_routes":["eth_call"]}}}`, entries)
	}))
	defer controller.Close()
	for command, want := range map[string]string{
		"breaker": "rpc closed 1 failing routes: eth_call, eth_getLogs",
		"status":  "rpc closed, routes failing",
	} {
		var output strings.Builder
		process := Process{Out: &output, Err: &output, Lookup: func(string) (string, bool) { return "", false }}
		Run(t.Context(), process, []string{command, "--server", controller.URL})
		if got := strings.Join(strings.Fields(output.String()), " "); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", command, got, want)
		}
	}
}
