package usage

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/wire"
)

// Whatever reports are lost, doubled or overtaken, and wherever one leader follows another
// that has stored everything: the sum is what the nodes have counted in the end.
func TestSum(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		now := time.Date(2026, 3, 1, 23, 59, 50, 0, time.UTC)
		nodes := []string{"a", "b", "c"}
		counted := map[string]wire.Amounts{}
		sent := map[string][]wire.Amounts{}
		days := map[string]wire.Day{}
		l := New(now, wire.Day{}, nil)
		report := func(node string, a wire.Amounts) {
			l.Report(now, node, []wire.Usage{{Provider: "p", Account: "p/main", Plan: "plan", Rule: 2, Amounts: a}})
		}
		store := func() {
			changed, done := l.Changed()
			for date, all := range changed {
				days[date] = all
				done(date)
			}
		}
		t.Repeat(map[string]func(*rapid.T){
			"use": func(t *rapid.T) {
				node := rapid.SampledFrom(nodes).Draw(t, "node")
				counted[node] = counted[node].Plus(wire.Amounts{Requests: 1, Charged: rapid.Int64Range(0, 3e6).Draw(t, "cost")})
				sent[node] = append(sent[node], counted[node])
			},
			"report": func(t *rapid.T) {
				node := rapid.SampledFrom(nodes).Draw(t, "node")
				if len(sent[node]) > 0 {
					report(node, rapid.SampledFrom(sent[node]).Draw(t, "report"))
				}
			},
			"time": func(t *rapid.T) {
				now = now.Add(time.Duration(rapid.IntRange(0, 20).Draw(t, "seconds")) * time.Second)
				l.Forget(now)
			},
			"store": func(*rapid.T) { store() },
			"next leader": func(*rapid.T) {
				if _, stored := days[Date(now)]; !stored { // at midnight, it must have heard all
					for _, node := range nodes {
						report(node, counted[node])
					}
				}
				store()
				l = New(now, days[Date(now)], nodes)
				for _, node := range nodes {
					report(node, counted[node])
				}
			},
		})
		var want wire.Amounts
		for _, node := range nodes {
			report(node, counted[node])
			want = want.Plus(counted[node])
		}
		store()
		got := Table(Query{By: ByAccount, To: "9"}, days, &config.Document{})
		if want == (wire.Amounts{}) {
			return
		}
		if len(got) != 1 || got[0] != (Row{Key: "p/main", Unit: "plan units", Requests: want.Requests, Charged: config.Units(want.Charged)}) {
			t.Fatalf("%+v, want %+v", got, want)
		}
	})
}

func TestTable(t *testing.T) {
	one := wire.Amounts{Requests: 1, Charged: 26_000}
	days := map[string]wire.Day{
		"2026-02-01": {Usage: []wire.Usage{
			{Provider: "eth", Account: "main", Plan: "free", Rule: 10, Amounts: one},
			{Provider: "sol", Account: "main", Plan: "free", Rule: 2, Amounts: one},
		}},
		"2026-01-31": {Usage: []wire.Usage{{Provider: "eth", Account: "spare", Plan: "free", Rule: config.MaxCosts, Amounts: wire.Amounts{Requests: 2, Refused: 500, Saved: 1}}}},
	}
	row := func(key string, requests int64, charged, refused, saved config.Units) Row {
		key, provider, _ := strings.Cut(key, " at ")
		return Row{Key: key, Provider: provider, Requests: requests, Charged: charged, Refused: refused, Saved: saved, Unit: "free units"}
	}
	for by, want := range map[string][]Row{
		ByDay:      {row("2026-01-31 at eth", 2, 0, 500, 1), row("2026-02-01 at eth", 1, 26_000, 0, 0), row("2026-02-01 at sol", 1, 26_000, 0, 0)},
		ByProvider: {row("eth", 3, 26_000, 500, 1), row("sol", 1, 26_000, 0, 0)},
		ByAccount:  {row("main", 2, 52_000, 0, 0), row("spare", 2, 0, 500, 1)},
		ByCost:     {row("free/2", 1, 26_000, 0, 0), row("free/10", 1, 26_000, 0, 0), row("free/none", 2, 0, 500, 1)},
	} {
		for i := range want {
			if by == ByCost { // These days have no batches.
				want[i].Calls = want[i].Requests
			}
		}
		if got := Table(Query{By: by, To: "9"}, days, &config.Document{}); !reflect.DeepEqual(got, want) {
			t.Errorf("by %s: %+v, want %+v", by, got, want)
		}
	}
}

func TestADayIsBounded(t *testing.T) {
	now := time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC)
	l := New(now, wire.Day{}, nil)
	var all []wire.Usage
	for i := range 2 * maxRows {
		all = append(all, wire.Usage{Provider: "p", Account: "p/main", Plan: "plan", Rule: i, Amounts: wire.Amounts{Requests: 1}})
	}
	l.Report(now, "a", all)
	if rows := len(l.Recent()[Date(now)].Usage); rows > maxRows+1 {
		t.Errorf("a day has %d rows", rows)
	}
}
