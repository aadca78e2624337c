package usage

import (
	"maps"
	"slices"
	"testing"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/wire"
)

func twoProviders(t *testing.T) *config.Document {
	t.Helper()
	doc, _, err := config.Parse([]byte(`
plans:
  credits: {unit: credits, windows: {month: {limit: 1M, per: month}}, costs: [{path: "*", cost: 1}]}
providers:
  a: {upstream: "https://a.example", plan: credits}
  b: {upstream: "https://b.example", plan: credits}
`))
	if err != nil {
		t.Fatal(err)
	}
	return doc
}

func chargedAt(provider, caller, method string, units int64) wire.Usage {
	u := wire.Usage{Provider: provider, Account: provider + "/default", Plan: "credits", Caller: caller, Method: method}
	if caller == "" {
		u.Name = "*"
	}
	u.Charged = units * int64(config.Unit)
	return u
}

func TestMethodsTakeThePlaceOfTheCatchAllRule(t *testing.T) {
	t.Parallel()
	now, doc := time.Date(2026, 1, 15, 12, 0, 0, 0, time.UTC), twoProviders(t)
	l := New(now, wire.Day{}, nil)
	report := func(total, price int64) {
		l.Report(now, "node", []wire.Usage{chargedAt("a", "", "", total)})
		l.NameMethods(now, "node", []wire.Usage{chargedAt("a", "", "/price", price)})
	}
	report(10, 7)
	report(10, 7)
	days, _ := l.Changed()
	l = New(now, days[Date(now)], []string{"node"})
	report(12, 9) // The next leader cannot tell that two of these are new.
	report(20, 15)

	months := Months(now, l.Recent(), doc)
	if want := (map[string]float64{"/price": 13, "*": 7}); len(months) != 1 || !maps.Equal(months[0].Methods, want) {
		t.Errorf("%+v", months)
	}
}

func TestUnitsOfTwoProvidersAreNeverAdded(t *testing.T) {
	t.Parallel()
	const date = "2026-01-15"
	days := map[string]wire.Day{date: {
		Usage:   []wire.Usage{chargedAt("a", "", "", 10), chargedAt("b", "", "", 300)},
		Callers: []wire.Usage{chargedAt("a", "job", "", 4), chargedAt("b", "job", "", 300)},
	}}
	for _, row := range []struct {
		query Query
		want  []string
	}{
		{Query{By: ByCaller}, []string{"anonymous a 6", "job a 4", "job b 300"}},
		{Query{By: ByDay}, []string{date + " a 10", date + " b 300"}},
		{Query{By: ByCaller, Provider: "b"}, []string{"job b 300"}},
		{Query{By: ByProvider, Caller: "job"}, []string{"a  4", "b  300"}},
		{Query{By: ByDay, Provider: "a", Caller: "anonymous"}, []string{date + " a 6"}},
		{Query{By: ByDay, Provider: "c"}, nil},
	} {
		row.query.From, row.query.To = date, date
		var got []string
		for _, r := range Table(row.query, days, twoProviders(t)) {
			got = append(got, r.Key+" "+r.Provider+" "+r.Charged.String())
		}
		if !slices.Equal(got, row.want) {
			t.Errorf("%+v: %q, want %q", row.query, got, row.want)
		}
	}
}
