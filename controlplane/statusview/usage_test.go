package statusview

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/status"
)

func TestUsageView(t *testing.T) {
	t.Parallel()
	begin := time.Date(2026, 4, 1, 0, 0, 0, 0, time.UTC)
	end, spent := begin.AddDate(0, 1, 0), begin.AddDate(0, 0, 8)
	page := render(t, Page{
		Status: status.Document{GeneratedAt: begin.Add(48 * time.Hour), Callers: []status.Caller{{Name: "job"}}, Providers: map[string]status.Provider{"p": {State: "closed", Accounts: []status.Account{
			{Name: "main", State: status.AccountOK, Windows: []status.Window{{Name: "month", Limit: 16e6, Used: 4e6, BeganAt: begin, ResetsAt: &end, Forecast: &spent}}},
		}}}, Budgets: []status.Budget{{Caller: "job", Provider: "p", Windows: []status.BudgetWindow{{Name: "day", Limit: 10, Used: 5}}}}},
		Usage: []Month{{
			Name: "p/main", Providers: []string{"p"}, Label: "main", Unit: "CU", Begin: begin, End: end, Limited: true, Charged: 4e6, Saved: 1e6,
			Price: &config.Price{Amount: 450_000_000, Per: 1e6 * config.Unit, Currency: "USD"},
			Days:  []map[string]float64{{"job": 2e6}, {"job": 1e6, "web": 1e6}, nil}, Methods: map[string]float64{"<b>": 4e6},
		}},
	})
	for _, want := range []string{
		`d="M16 60L16 60L8 70L0 80"`, `d="M16 60L64 0"`, "even pace 1.07M", // what was used, and the forecast
		`d="M8.8 40V0H15.2V40Z"`, // web on top of job
		"1.80 USD", "7.20 USD", "0.45 USD", "lasts until the 9th", "&lt;b&gt;", "p · Limit per day", "used, not enforced",
	} {
		if !strings.Contains(page, want) {
			t.Errorf("the page lacks %s", want)
		}
	}
}

func TestManyProviders(t *testing.T) {
	t.Parallel()
	p := Page{Status: status.Document{Providers: map[string]status.Provider{"zz-broken": {State: "open"}}}}
	for i := range 1000 {
		p.Status.Providers[fmt.Sprintf("p%03d", i)] = status.Provider{State: "closed", SuccessRatio: 1, Credential: "ok"}
	}
	page := render(t, p)
	t.Logf("%d bytes", len(page))
	if len(page) > 250_000 || !strings.Contains(page, `<li class="card" data-key="zz-broken">`) {
		t.Errorf("the page has %d bytes, or lacks the provider that fails", len(page))
	}
	p.Filter = " P99"
	if cards := strings.Count(render(t, p), `<h3 data-f="name">`); cards != 10 {
		t.Errorf("the filter leaves %d providers, want 10", cards)
	}
}
