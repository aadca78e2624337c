package browser

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"apiproxy.internal/controlplane/statusview"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/testkit"
)

// withUsage is a cluster on the 18th of a month in which a batch job has begun.
func withUsage(providers int) statusview.Page {
	p := clusterOf(3, providers)
	begin := time.Date(2026, 4, 1, 0, 0, 0, 0, time.UTC)
	end, spent := begin.AddDate(0, 1, 0), begin.AddDate(0, 0, 23)
	p.Status.GeneratedAt = begin.Add((17*24 + 15) * time.Hour)
	p.Status.Budgets = []status.Budget{{Caller: "backfill", Provider: "alchemy", Unit: "CU", Windows: []status.BudgetWindow{
		{Name: "month", Limit: 10e6, Used: 6.3e6, ResetsAt: &end, Forecast: &spent, Enforced: true},
	}}}
	for name, scale := range map[string]float64{"alchemy": 1e4, "coingecko": 20} {
		m := statusview.Month{Name: name + "/main", Providers: []string{name}, Label: "main", Unit: "credits", Begin: begin, End: end, Limited: true}
		for day := range 18 {
			callers := map[string]float64{"checkout": float64(30 + day%7*4), "search": 14, "wallet": 8, "reports": 5, "anonymous": 3, "ci": 2}
			if day > 10 && name == "alchemy" {
				callers["backfill"] = 90
			}
			for caller := range callers {
				callers[caller] *= scale
				m.Charged += callers[caller]
			}
			m.Days = append(m.Days, callers)
		}
		m.Saved, m.StillToBeCharged = m.Charged/3, m.Charged*0.7
		w := status.Window{Name: "month", Limit: 3000 * scale, Used: m.Charged, BeganAt: begin, ResetsAt: &end}
		if name == "alchemy" {
			m.Unit, m.Price, w.Forecast = "CU", &config.Price{Amount: 450_000_000, Per: 1e6 * config.Unit, Currency: "USD"}, &spent
			m.Methods = map[string]float64{"eth_getLogs": m.Charged * 0.6, "eth_call": m.Charged * 0.3, "eth_getBlockTransactionCountByNumber": m.Charged * 0.1}
			p.Usage = append([]statusview.Month{m}, p.Usage...)
		} else {
			p.Usage = append(p.Usage, m)
		}
		provider := p.Status.Providers[name]
		provider.Accounts = []status.Account{{Name: "main", Plan: name, Unit: m.Unit, State: status.AccountOK, Windows: []status.Window{w}}}
		p.Status.Providers[name] = provider
	}
	return p
}

// APIPROXY_SCREENSHOTS names a directory for pictures to look at.
func TestUsageFitsTheScreen(t *testing.T) {
	t.Parallel()
	c := startController(t, withUsage(3))
	for name, view := range map[string]struct {
		lang   string
		screen Screen
	}{"wide": {"en", Screen{}}, "narrow": {"en", Screen{Width: 360, Height: 740}}, "dark": {"zh", Screen{Dark: true}}} {
		p, err := browser(t).Open(c.URL+"/status?lang="+view.lang, view.screen)
		testkit.Must(t, err)
		testkit.Must(t, p.Wait(name+" has the charts and does not scroll sideways",
			`document.querySelectorAll("#providers .chart, #usage .chart").length === 4 && document.documentElement.scrollWidth <= document.documentElement.clientWidth`))
		if dir := os.Getenv("APIPROXY_SCREENSHOTS"); dir != "" {
			picture, err := p.Screenshot()
			testkit.Must(t, err)
			testkit.Must(t, os.WriteFile(filepath.Join(dir, "usage-"+name+".png"), picture, 0o600))
		}
		p.Close()
	}
}

func TestFilter(t *testing.T) {
	t.Parallel()
	p := open(t, startController(t, withUsage(100)), Screen{})
	testkit.Must(t, p.Run(`{ const f = document.getElementById("filter"); f.focus(); f.value = "gecko"; f.dispatchEvent(new Event("input", { bubbles: true })); }`))
	testkit.Must(t, p.Wait("one provider and its account are left", `[...document.querySelectorAll("#providers h3, #usage h3")].map((e) => e.textContent).join() === "coingecko,coingecko/main"`))
	if !eval[bool](t, p, `document.activeElement.value === "gecko" && location.search === "?filter=gecko"`) {
		t.Error("the filter has lost its focus or text, or is not in the address")
	}
}

func TestPhoneFoldsAllButProblemsAndQuotas(t *testing.T) {
	t.Parallel()
	c := startController(t, withUsage(3))
	p := open(t, c, Screen{Width: 360, Height: 740})
	testkit.Must(t, p.Wait("problems and quotas within three screens", `document.documentElement.scrollHeight < 3 * 740 &&
		[...document.querySelectorAll("#notes, #providers .glance")].every((e) => e.checkVisibility())`))
	testkit.Must(t, p.Run(`document.querySelector("nav [href='#h-nodes']").click()`))
	c.change(func(page *statusview.Page) { page.Status.Nodes[0].State = status.Suspect })
	testkit.Must(t, p.WaitNode("node-1", "suspect"))
	testkit.Must(t, p.Wait("only the nodes stay unfolded", `document.querySelectorAll("details[open]").length === 1 && document.querySelector("#nodes").checkVisibility()`))
}
