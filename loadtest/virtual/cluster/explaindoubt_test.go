package cluster

import (
	"fmt"
	"strings"
	"testing"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/loadtest/internal/rig"
)

func TestExplainNamesWhatAStatusHides(t *testing.T) {
	const price, call = "/coingecko/api/v3/ping", `{"jsonrpc":"2.0","id":1,"method":"eth_gasPrice"}`
	for meaning, c := range map[string]struct {
		fault               fakeprovider.Fault
		target, body, words string
	}{
		"page":           {fakeprovider.Fault{Outage: fakeprovider.MaintenancePage}, price, "", "status 200 (an HTML page in place of a result)"},
		"block_page":     {fakeprovider.Fault{Outage: fakeprovider.BlockPage}, price, "", "status 403 (a firewall's page"},
		"server_error":   {fakeprovider.Fault{Status: 500}, price, "", "status 500 (a server error that is not retried)"},
		"unavailable":    {fakeprovider.Fault{Status: 503, RetryAfter: "30"}, "/zerion/v1/chains", "", "status 503 (pending, or an outage)"},
		"internal_error": {fakeprovider.Fault{Outage: fakeprovider.InternalError}, "/alchemy", call, "status 200 (an internal error for every call)"},
	} {
		e2e.RunVirtual(t, meaning, func(t *testing.T) {
			b := start(t, 1, "providers: {zerion: {preset: zerion}, coingecko: {preset: coingecko}, alchemy: {preset: alchemy}}")
			c.fault.ErrorRate = 1
			b.Fault(c.fault)
			method := "GET"
			if c.body != "" {
				method = "POST"
			}
			_, err := b.Try(method, b.URL(0)+c.target, c.body, "X-Request-ID", meaning)
			rig.Must(t, err)
			if r := b.Explained(meaning); r.Tries[0].Meaning != meaning || !strings.Contains(fmt.Sprint(r.Said), c.words) {
				t.Errorf("got %+v", r)
			}
		})
	}
}
