package usage

import (
	"testing"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/wire"
)

func TestUnpricedRequestsAreListed(t *testing.T) {
	doc, _, err := config.Parse([]byte(`
providers: {api: {upstream: "https://api.example", plan: p}}
plans: {p: {windows: {month: {limit: 100, per: month}}, costs: [{path: /batches, unpriced: true}]}}`))
	if err != nil {
		t.Fatal(err)
	}
	now := time.Date(2026, 3, 10, 12, 0, 0, 0, time.UTC)
	l := New(now, wire.Day{}, nil)
	for _, n := range []int64{2, 3, 3} {
		l.Report(now, "a", []wire.Usage{{Provider: "api", Account: "api/default", Plan: "p", Requests: n + 1, Unpriced: n}})
	}
	for _, by := range []string{ByDay, ByProvider, ByAccount, ByCost, ByCaller} {
		rows := Table(Query{By: by, From: Date(now), To: Date(now), Now: now}, l.Recent(), doc)
		if len(rows) != 1 || rows[0].Unpriced != 3 || rows[0].Requests != 4 {
			t.Errorf("by %s: %+v", by, rows)
		}
	}
	if months := Months(now, l.Recent(), doc); len(months) != 1 || months[0].Unpriced != 3 {
		t.Errorf("the months are %+v", months)
	}
}
