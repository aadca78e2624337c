package statusview

import (
	"strings"
	"testing"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota/period"
	"apiproxy.internal/shared/status"
)

func TestUnaccountedUnitsThatNeedAnOperator(t *testing.T) {
	for name, row := range map[string]struct {
		units, limit float64
		resetsIn     time.Duration
		want         bool
	}{
		"3 % of a minute":      {3, 100, time.Minute, false},
		"exactly 1 % of a day": {3, 300, time.Hour, false},
		"more than 1 %":        {4, 300, time.Hour, true},
		"the end of a day":     {30, 300, 15 * time.Minute, false},
	} {
		p := calm()
		end := p.Status.GeneratedAt.Add(row.resetsIn)
		account := status.Account{State: status.AccountUnaccounted, Windows: []status.Window{{Limit: row.limit, Unaccounted: row.units, ResetsAt: &end}}}
		p.Status.Providers = map[string]status.Provider{"api": {Accounts: []status.Account{account}}}
		v := english.newView(p)
		shown := v.Providers[0].Accounts[0]
		if (len(v.Notes) > 0) != row.want || (shown.State != "") != row.want || !strings.Contains(shown.Windows[0].Amount, "unaccounted") {
			t.Errorf("%s: %v, %+v", name, v.Notes, shown)
		}
	}
}

func TestNodesWithoutStandbyAreShownWithoutAWarning(t *testing.T) {
	doc, _, err := config.Parse([]byte(`providers: {a: {preset: zerion-demo}, b: {preset: coingecko-demo}, c: {preset: alchemy-free}}`))
	if err != nil {
		t.Fatal(err)
	}
	for nodes, want := range map[int]int{1: 0, 3: 1} {
		c := status.Cluster{Document: doc, Window: func(config.Window) (period.Status, bool) { return period.Status{}, false }}
		for range nodes {
			c.Members = append(c.Members, status.Member{State: status.Live})
		}
		var html strings.Builder
		err := Render(&html, Page{Status: status.Summarize(c)})
		got := strings.Count(html.String(), "<small>Too small to give each node a standby share")
		if err != nil || got != want || !strings.Contains(html.String(), "Everything works") {
			t.Errorf("%d nodes: %d notes, want %d and no warning; %v", nodes, got, want, err)
		}
	}
}
