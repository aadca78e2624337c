package usage

import (
	"strings"
	"testing"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/wire"
)

func TestCSVByCostHasRulesAndCalls(t *testing.T) {
	const columns, date = "key,requests,charged,refused,saved,unit,currency,money_spent,money_saved,money_forecast,provider", "2026-01-01"
	day := wire.Day{Usage: []wire.Usage{
		{Provider: "a", Plan: "p", Rule: 0, Name: "eth_call", Charged: 260_000, MoreCalls: 10},
		{Provider: "a", Plan: "p", Rule: 1, Name: "=1+1", Requests: 5, Charged: 5000},
		{Provider: "a", Plan: "p", Rule: 2, Name: "free", MoreCalls: 2},
	}}
	for by, want := range map[string]string{
		ByCost:     columns + ",rule,calls\np/0,0,260,0,0,p units,,,,,,eth_call,10\np/1,5,5,0,0,p units,,,,,,'=1+1,5\np/2,0,0,0,0,p units,,,,,,free,2\n",
		ByProvider: columns + "\na,5,265,0,0,p units,,,,,\n",
	} {
		sums := NewSums(Query{By: by, From: date, To: date, Now: time.Now()}, &config.Document{})
		sums.Add(date, day)
		var got strings.Builder
		for _, line := range CSV(by, sums.Rows()) {
			got.WriteString(strings.Join(line, ",") + "\n")
		}
		if got.String() != want {
			t.Errorf("by %s:\n%swant\n%s", by, &got, want)
		}
	}
}
