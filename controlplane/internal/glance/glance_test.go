package glance

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/shared/status"
)

// document has a live node and the provider p. more has further fields, which replace these.
func document(t *testing.T, provider, more string) *status.Document {
	t.Helper()
	var doc status.Document
	text := `{"nodes":[{"state":"live"}],"providers":{"p":{"state":"closed",` + provider + `}}` + more + `}`
	if err := json.Unmarshal([]byte(text), &doc); err != nil {
		t.Fatal(err)
	}
	return &doc
}

func refusing(cause string) string {
	return `"attention_cause":"x","outcomes_per_second":{"served":3,"refused":1,"causes":[{"cause":"` + cause + `","per_second":1}]}`
}

func TestOneIncidentIsOneProblem(t *testing.T) {
	const broken = `,"attention":[{"provider":"p","cause":"connection","level":"bad"}]`
	for name, c := range map[string]struct{ provider, more, want string }{
		"an outage":           {`"attempts_per_second":5,"failing_routes":["/a"]`, broken, "bad route_failing 1;"},
		"a hang":              {`"unresponsive":["p"],"failing_routes":["/a"]`, broken, "bad upstream_unresponsive 1;"},
		"a node is cut off":   {`"unresponsive":["p"],"open_on":["n"]`, broken, "bad breaker_open_on_nodes 1;"},
		"a spare hangs too":   {`"unresponsive":["p/spare"],"state":"open"`, "", "bad breaker_open 0;warn upstream_unresponsive 0;"},
		"another cause":       {`"state":"open"`, `,"attention":[{"provider":"p","cause":"denied","level":"warn"}]`, "bad breaker_open 0;warn not_served 1;"},
		"a lost node":         {`"waiting":0`, `,"nodes":[{"id":"n","state":"gone"}],"withheld":[{"node":"n"}]`, "bad node_gone 0;"},
		"a queue that serves": {`"mostly_waits":true,"waits_at_cap":true`, "", "info waits_at_cap 0;"},
		"a queue overflows":   {`"mostly_waits":true,"stale_per_second":1`, "", "warn long_waits 0;"},
		"callers give up":     {`"mostly_waits":true,` + refusing("client_gone_queued"), "", "warn long_waits 0;"},
	} {
		doc := document(t, c.provider, c.more)
		all := doc.FindProblems()
		problems, advice := Problems(doc, all)
		var got strings.Builder
		for _, p := range append(problems, advice...) {
			fmt.Fprintf(&got, "%s %s %d;", p.Level, p.Kind, len(p.Effects))
		}
		if got.String() != c.want || !reflect.DeepEqual(all, doc.FindProblems()) {
			t.Errorf("%s: got %s, want %s and the document's own list unchanged: %+v", name, &got, c.want, all)
		}
	}
}

func TestFacts(t *testing.T) {
	number := func(x float64) string { return fmt.Sprint(x) }
	words := Words{Say: fmt.Sprintf, Percent: number, Amount: number, Rate: number, When: func(at time.Time) string { return at.Format("Jan 2") }}
	plan := func(day string) string {
		return `"limit":{"rate":300,"utilisation":0.01},"accounts":[{"state":"ok","unit":"CU","windows":[
			{"name":"month","limit":100,"used":50,"resets_at":"2026-05-01T00:00:00Z"},
			{"name":"day","limit":10,"resets_at":"2026-04-03T00:00:00Z"` + day + `},{"name":"second","limit":3}]}]`
	}
	for _, c := range []struct{ provider, want string }{
		{plan(""), "{ok plan's 3 CU a second: 0 used 0} {ok month: 0.5 used, 50 CU left until May 1"},
		{plan(`,"used":6,"unaccounted":1`), "{ok day: 0.6 used, 3 CU left until Apr 3"},
		{plan("") + "," + refusing("plan_rate"), "{warn 0.75 served, 0.25 refused 0} {warn plan's 3 CU a second: refusing"},
		{plan("") + "," + refusing("per_provider"), "{warn our limit of 300: refusing"},
		{plan("") + "," + refusing("per_ip"), "{warn Rate limit of a client address reached: refusing"},
		{plan(`,"forecast_at":"2026-04-02T09:00:00Z"`), "{warn day: 0 used, runs out early, by Apr 2"},
		{plan(`,"used":9,"low":true`), "{warn day: 0.9 used, only 1 CU left until Apr 3"},
		{plan(`,"spent":true`), "{bad day: 0 used, spent until Apr 3"},
		{`"stale_per_second":2,"outcomes_per_second":{"served":2}`, "{warn 1 stale responses"},
		{`"attempts_per_second":8,"success_ratio":0.875,"outcomes_per_second":{"served":7,"failed":1}`, "{warn 0.875 served"},
		{`"last_hour":{"served":2}`, "{ok idle; in the last hour 1 served"},
		{`"max_concurrent":4,"concurrent":5,"waiting":4`, "{ok 4 of 4 open, 4 waiting"},
	} {
		if got := fmt.Sprint(words.Facts(document(t, c.provider, ""), "p")); !strings.Contains(got, c.want) {
			t.Errorf("got %s, want %s", got, c.want)
		}
	}
}

func TestLiveNodesComeFirst(t *testing.T) {
	all := []status.Node{{State: status.Gone, Left: true}, {State: status.Gone}, {State: status.Live}}
	expected, left := Nodes(all)
	if !reflect.DeepEqual(expected, []status.Node{all[2], all[1]}) || !reflect.DeepEqual(left, all[:1]) {
		t.Errorf("expected %+v, left %+v", expected, left)
	}
}

func TestOutageIsNotPastWhileRequestsFail(t *testing.T) {
	doc := document(t, `"outcomes_per_second":{"served":2}`, `,"generated_at":"2026-04-02T09:00:00Z"`)
	for ago, want := range map[time.Duration]bool{time.Second: false, time.Minute: true} {
		if got := IsPast(doc, &status.Attention{Provider: "p", LastAt: doc.GeneratedAt.Add(-ago)}); got != want {
			t.Errorf("last failure %s ago: past is %v", ago, got)
		}
	}
	doc.Providers["p"] = status.Provider{State: "open", Outcomes: status.Outcomes{Served: 2}}
	if IsPast(doc, &status.Attention{Provider: "p"}) {
		t.Error("an outage is past although the breaker is open")
	}
}
