//go:build docker

package docker

import (
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/status"
)

// The plan is CoinGecko's Demo plan, but its short window is rolling, so that no test waits for the
// end of a minute.
const (
	planRate     = 20 // requests a second
	planHold     = 10 * time.Second
	usedAtBackup = 63
	usedByOthers = 100
)

// usePlan adds a provider with a plan, and spends a part of its month.
func (s *stack) usePlan() {
	s.change(http.MethodPatch, "/api/v1/config?wait=10s", fmt.Sprintf(`{
		"plans": {"small": {"windows": {
			"second": {"limit": %d, "per": "1s", "shape": "rolling", "hold": %[2]q},
			"month": {"limit": 10000, "per": "month", "hold": %[2]q}}}},
		"providers": {"paid": {
			"preset": "coingecko", "prefix": "/paid/", "upstream": "http://fakeprovider:9100/coingecko",
			"plan": "small", "max_wait": "5s", "cache_mode": "off"}}}`, planRate, planHold))
	s.sendPaid(usedAtBackup)
	s.awaitMonth(usedAtBackup)
}

// sendPaid sends requests one after the other, and needs each to be served.
func (s *stack) sendPaid(count int) {
	s.t.Helper()
	for i := range count {
		code, body := get(fmt.Sprintf("http://%s/paid/test?n=%d", s.proxy, i))
		if code != http.StatusOK {
			s.t.Fatalf("request %d: %d %s", i, code, body)
		}
	}
}

func (s *stack) awaitMonth(used float64) {
	s.t.Helper()
	var doc status.Document
	reached := rig.Poll(s.t.Context(), rig.Patience, 100*time.Millisecond, func() bool {
		doc = status.Document{}
		_, body := get("http://"+s.control+"/status", "Accept", "application/json")
		if json.Unmarshal([]byte(body), &doc) != nil || len(doc.Providers["paid"].Accounts) == 0 {
			return false
		}
		month := doc.Providers["paid"].Accounts[0].Windows[0]
		return month.Used == used && month.Unaccounted == 0 && len(doc.Withheld) == 0
	})
	if !reached {
		s.t.Fatalf("want %v used and nothing withheld: %+v, %+v", used, doc.Providers["paid"].Accounts, doc.Withheld)
	}
}

// checkRestoredPlan checks the backup's total, a corrected one after hold, and the rate.
func (s *stack) checkRestoredPlan() {
	s.awaitMonth(usedAtBackup)
	const corrected = usedAtBackup + usedByOthers
	s.put("/api/v1/accounts/paid/default/windows/month/used?wait=10s", fmt.Sprintf(`{"used":%d}`, corrected))
	rig.Sleep(s.t.Context(), 2*planHold)
	s.awaitMonth(corrected)

	// Four seconds of the rate fit into max_wait only if no share is withheld.
	const atOnce = 4 * planRate
	connections := rig.NewConnections(s.proxy, atOnce)
	defer connections.Close()
	results := rig.Load{Schedule: rig.Every(time.Hour, atOnce), Count: atOnce, Send: func(r rig.Request) rig.Response {
		return connections.Send(http.MethodGet, fmt.Sprint("/paid/test?n=", r.Number), "")
	}}.Run(s.t.Context())
	if refused := results.Without(http.StatusOK); len(refused) > 0 {
		s.t.Errorf("%d of %d were refused:\n%s", len(refused), atOnce, refused.First())
	}
	s.awaitMonth(corrected + atOnce)
}
