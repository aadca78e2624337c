package cluster

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/loadtest/internal/rig"
)

// auditLines returns the audit, oldest first, with one line for each changed value.
func (b *bench) auditLines(t *testing.T) (lines []string) {
	var audit struct {
		Entries []struct {
			Token   string
			Claimed string `json:"claimed_author"`
			Changes []struct {
				Path     string
				Old, New json.RawMessage
			}
		}
	}
	clustertest.Decode(t, b.API("GET", "/api/v1/audit", "").Body, &audit)
	for _, entry := range slices.Backward(audit.Entries) {

		for _, c := range entry.Changes {
			lines = append(lines, fmt.Sprintf("%s|%s|%s: %s -> %s", entry.Token, entry.Claimed, c.Path, string(c.Old), string(c.New)))
		}
	}
	return lines
}

func TestAuditHasOldAndNewValues(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		b := start(t, 1, "providers: {coingecko: {preset: coingecko-demo}}\nrate_limit: {global: {rate: 5, burst: 5}}\ncallers: {web: {addresses: [192.0.2.0/24]}}")
		const account = "/api/v1/accounts/coingecko/default"
		b.API("PUT", account+"/windows/month/used?wait=5s", `{"used":9876}`)
		b.API("PUT", account+"/windows/month/used?wait=5s", `{"used":0}`, "X-Change-Author", "somebody-else")
		b.API("POST", account+"/keys/1/disable", "")
		b.API("POST", "/api/v1/callers/web/disable", "")
		b.API("POST", "/api/v1/breakers/coingecko/trip", "")
		b.API("PATCH", "/api/v1/config", `{"proxy":{"unknown_callers":"refuse"}}`)
		want := []string{
			`||revision:  -> 1`,
			`admin token||providers.coingecko.accounts.default.windows.month.used: 0 -> 9876`,
			`admin token|somebody-else|providers.coingecko.accounts.default.windows.month.used: 9876 -> 0`,
			`admin token||providers.coingecko.accounts.default.keys.1.state: "ok" -> "disabled"`,
			`admin token||callers.web.state: "ok" -> "disabled"`,
			`admin token||breakers.coingecko: "closed" -> "held open"`,
			`admin token||proxy.unknown_callers:  -> "refuse"`,
		}
		for range 2 {
			if got := strings.Join(b.auditLines(t), "\n"); got != strings.Join(want, "\n") {
				t.Fatalf("the audit has:\n%s", got)
			}
			b.MustStopController()
			rig.Must(t, b.StartController())
			b.Converged(1)
		}
	})
}
