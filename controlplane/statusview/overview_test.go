package statusview

import (
	"strings"
	"testing"
	"time"

	"apiproxy.internal/shared/status"
)

func TestIdleCard(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 4, 1, 12, 0, 0, 0, time.UTC)
	end := now.Add(12 * time.Hour)
	day := status.Window{Name: "day", Limit: 300, Used: 100, BeganAt: end.AddDate(0, 0, -1), ResetsAt: &end}
	page := render(t, Page{
		Status: status.Document{GeneratedAt: now, Providers: map[string]status.Provider{"p": {
			State: "closed", URL: "http://node/p/", Upstream: "https://example.com",
			LastHour: status.Counts{Served: 14, Failed: 1}, LastSuccess: now.Add(-3 * time.Minute),
			Accounts: []status.Account{{Name: "main", State: status.AccountOK, Windows: []status.Window{day}}},
			Paid:     []status.Paid{{Reason: "header", Header: "X-Job-Id", Requests: 3, Ratio: 1}},
		}}},
		SavedToday: map[string][]status.Saving{"p": {{Unit: "credits", Charged: 100, Saved: 25}}},
	})
	page = strings.ReplaceAll(page, nbsp, " ")
	for text, want := range map[string]bool{
		"http://node/p/": true, "https://example.com": true, "14 served, 1 failed": true, "3 min ago": true, "25 credits (20 %)": true,
		"even pace 150": true, "lasts, about 200": true, "X-Job-Id": true, `data-f="limit" hidden`: true,
		"provider’s median latency": false, "cache hits": false,
	} {
		if strings.Contains(page, text) != want {
			t.Errorf("the page has %q: %v", text, !want)
		}
	}
}
