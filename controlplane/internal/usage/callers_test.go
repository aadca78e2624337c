package usage

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/wire"
)

var noon = time.Date(2026, 4, 11, 12, 0, 0, 0, time.UTC)

func used(plan, caller string, units int64) wire.Usage {
	return wire.Usage{Provider: plan, Account: plan + "/default", Plan: plan, Caller: caller, Requests: 1, Charged: units * 1000, Saved: units * 100}
}

// Each caller's sum is exact when reports are lost or late, series end, and leaders die with
// what they have not stored.
func TestCallersSurviveTakeovers(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		var stored wire.Day
		var total wire.Usage
		var nonce int64
		var series uint64
		late := func() {}
		l, active, want := New(noon, stored, nil), map[string]wire.Usage{}, map[string]int64{}
		report := func() {
			nonce++
			to, n, all, callers := l, nonce, []wire.Usage{total}, []wire.Usage(nil)
			for _, u := range active {
				callers = append(callers, u)
			}
			send := func() { to.Report(noon, "a", all); to.Attribute(noon, "a", n, callers) }
			send()
			late()
			late = send
		}
		store := func() {
			report()
			if days, done := l.Changed(); len(days) > 0 {
				text, err := json.Marshal(days[Date(noon)])
				stored = (wire.Day{})
				if err != nil || json.Unmarshal(text, &stored) != nil {
					t.Fatal(err)
				}
				done(Date(noon))
			}
		}
		use := func(caller string) {
			sum := total.Amounts
			total = used("p", "", 1)
			total.Amounts = total.Plus(sum)
			want[caller]++
			if caller == config.Anonymous {
				return
			}
			u := used("p", caller, 1)
			u.Amounts, u.Series = u.Plus(active[caller].Amounts), active[caller].Series
			if u.Series == 0 {
				series++
				u.Series = series
			}
			active[caller] = u
		}
		use("x")
		store()
		names := rapid.SampledFrom([]string{"x", "y", config.Anonymous})
		t.Repeat(map[string]func(*rapid.T){
			"use":    func(t *rapid.T) { use(names.Draw(t, "caller")) },
			"report": func(*rapid.T) { report() },
			"store":  func(*rapid.T) { store() },
			"idle": func(t *rapid.T) {
				store()
				delete(active, names.Draw(t, "caller"))
			},
			"takeover": func(*rapid.T) { l = New(noon, stored, []string{"a"}) },
		})
		store()
		got := map[string]int64{}
		for _, r := range Table(Query{By: ByCaller, To: "9"}, map[string]wire.Day{Date(noon): stored}, &config.Document{}) {
			got[r.Key] = r.Requests
		}
		if !reflect.DeepEqual(got, want) {
			t.Fatalf("%v, want %v", got, want)
		}
	})
}

func TestStoredDayHasASizeLimit(t *testing.T) {
	t.Parallel()
	l, long := New(noon, wire.Day{}, nil), strings.Repeat("x", 28)
	var all, callers []wire.Usage
	for i := range uint64(6000) {
		u := used(fmt.Sprint(long, i%6), fmt.Sprint(long, i/6), 1_000_000)
		u.Series = i + 1
		callers = append(callers, u)
		if i < 6 {
			u.Caller, u.Series, u.Amounts = "", 0, wire.Amounts{Requests: 1000, Charged: 1000 * u.Charged, Saved: 1000 * u.Saved}
			all = append(all, u)
		}
	}
	l.Report(noon, "a", all)
	l.Attribute(noon, "a", 1, callers)
	days, _ := l.Changed()
	text, err := json.Marshal(days[Date(noon)])
	if err != nil || len(text) > MaxDayBytes || days[Date(noon)].Counted == nil {
		t.Errorf("%d bytes, %v", len(text), err)
	}
	var requests int64
	for _, r := range Table(Query{By: ByCaller, To: "9"}, days, &config.Document{}) {
		requests += r.Requests
		if r.Key == config.Anonymous {
			t.Errorf("named callers became %+v", r)
		}
	}
	if requests != 6000 {
		t.Errorf("%d requests, want 6000", requests)
	}
}

func TestBill(t *testing.T) {
	t.Parallel()
	doc, _, err := config.Parse([]byte(`
plans:
  a: {unit: CU, windows: {month: {limit: 30M, per: month}}, price: {amount: 0.45, per: 1M, currency: USD}}
  b: {unit: CU, windows: {day: {limit: 1M, per: day}}, price: {amount: 0.00025, per: 1, currency: EUR}}
  c: {unit: credits, windows: {day: {limit: 1M, per: day}}}
providers: {a: {prefix: /a/, upstream: "http://127.0.0.1:1", plan: a}}`))
	if err != nil {
		t.Fatal(err)
	}
	days := map[string]wire.Day{
		"2026-03-31": {Usage: []wire.Usage{used("a", "", 9_000_000)}},
		"2026-04-10": {Usage: []wire.Usage{used("a", "", 1_000_000)}}, // as older releases store it
		"2026-04-11": {
			Usage:   []wire.Usage{used("a", "", 3_000_000), used("b", "", 300), used("c", "", 10), used("", "", 10)},
			Callers: []wire.Usage{used("a", "job", 3_000_000), used("b", "job", 300), used("c", "job", 10), used("", "job", 10)},
		},
	}
	var got []string
	for _, r := range Table(Query{By: ByCaller, From: "2026-04-01", To: "2026-04-11", Now: noon}, days, doc) {
		got = append(got, fmt.Sprint(r.Key, " ", r.Charged, " ", r.Unit, " ", r.Money.Cells()))
	}
	// 19.5 days are left, 13 times the last one and a half.
	want := []string{"anonymous 1000000 CU [USD 0.45 0.045 6.3]", "job 300 CU [EUR 0.075 0.0075 1.05]", "job 3000000 CU [USD 1.35 0.135 18.9]", "job 10 credits [   ]", "job 10 requests [   ]"}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
	m := Months(noon, days, doc)
	if len(m) != 1 || !m[0].Limited || m[0].Charged != 4e6 || m[0].Days[9][config.Anonymous] != 1e6 || m[0].Days[10]["job"] != 3e6 || m[0].StillToBeCharged != 52e6 {
		t.Errorf("%+v", m)
	}
}

func TestText(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]string{
		"-a1": "'-a1", "=1+1": "'=1+1", "@x": "'@x", "+1": "'+1", "\t=1": "'\t=1", "007": "'007", "1e5": "'1e5", "1/2": "'1/2", "true": "'true",
		"p/removed/x;=1": "p/removed/x,=1", "1inch": "1inch", "2026-01-31": "2026-01-31", "": "",
	} {
		if got := Text(name); got != want {
			t.Errorf("%q: %q, want %q", name, got, want)
		}
	}
}
