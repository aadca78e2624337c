package admission_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/dataplane/internal/admission"
	"apiproxy.internal/dataplane/internal/admission/totals"
	"apiproxy.internal/dataplane/internal/proxy/dispatch/parttest"
	"apiproxy.internal/dataplane/internal/snapshot"
	"apiproxy.internal/dataplane/internal/telemetry/metrics"
	"apiproxy.internal/shared/config"
)

// The accounts main and sibling share the first upstream. Each account has 1,000 requests a day.
const orderDocument = `
rate_limit: {}
plans:
  p: {windows: {day: {limit: 1000, per: day}}}
providers:
  api:
    upstream: http://first.test
    auth: {type: header, header: X-Key}
    plan: p
    pick: %s
    order: [main, spare, sibling]
    accounts:
      main: {keys: [{value_env: MAIN}]}
      sibling: {keys: [{value_env: SIBLING}]}
      spare: {upstream: "http://spare.test", auth: {type: header, header: X-Key, value_env: SPARE}}
`

// standaloneProvider is that of a node that keeps its periods itself.
func standaloneProvider(t *testing.T, yaml string, clock func() int64) (p *admission.Provider) {
	t.Helper()
	doc, _, err := config.Parse([]byte(yaml))
	if err != nil {
		t.Fatal(err)
	}
	state := snapshot.NewState(metrics.New(metrics.Info{}), nil, func(name string) (string, bool) { return "secret-of-" + name, true }, clock)
	t.Cleanup(state.Close)
	periods := totals.New(totals.Options{Clock: clock, Time: time.Now, Process: "test", Save: func(totals.Records) error { return nil }})
	go periods.Run(t.Context())
	state.KeepPeriods(periods)
	if err := state.Apply(doc, 0, func(s *snapshot.Snapshot) { p = &s.Plans[0].Provider }); err != nil {
		t.Fatal(err)
	}
	time.Sleep(2 * time.Second) // virtual; the periods get their units
	return p
}

func TestUpstreamOrder(t *testing.T) {
	const first, spare = "api", "api/spare"
	const rejected, spent = -1, -2
	type row struct {
		pick          string
		used          [3]int // by main, spare and sibling
		serving, want string
	}
	parttest.Run(t, map[string]row{
		"as configured":                {"in_order", [3]int{995, 0, 0}, spare, first},
		"the first account is spent":   {"in_order", [3]int{spent, 0, 0}, first, spare},
		"its key is rejected":          {"in_order", [3]int{rejected, 0, 0}, first, spare},
		"only its sibling is left":     {"in_order", [3]int{spent, rejected, 0}, spare, first},
		"no account is left":           {"in_order", [3]int{rejected, rejected, rejected}, spare, first},
		"the spare has more":           {"most_left", [3]int{20, 0, 20}, first, spare},
		"less than a hundredth more":   {"most_left", [3]int{5, 0, 5}, first, first},
		"a serving spare stays too":    {"most_left", [3]int{0, 5, 0}, spare, spare},
		"the best account counts":      {"most_left", [3]int{500, 100, 0}, spare, first},
		"the last units are preferred": {"most_left", [3]int{995, spent, spent}, spare, first},
	}, func(t *testing.T, row row) {
		start := time.Now().Add(-time.Hour) // A real clock is never at 0.
		clock := func() int64 { return int64(time.Since(start)) }
		p := standaloneProvider(t, fmt.Sprintf(orderDocument, row.pick), clock)
		for i, used := range row.used {
			account := p.Accounts[i]
			switch used {
			case rejected:
				account.Keys[0].Reject(clock())
			case spent:
				account.Windows[0].Closure.Close(clock(), clock()+int64(time.Hour), "a test")
			}
			for range used {
				if _, d := account.Windows[0].Part.Take(clock(), int64(config.Unit)); !d.OK {
					t.Fatalf("%s has no quota: %+v", account.Name, d)
				}
				time.Sleep(time.Second) // virtual; the node gets further units
			}
		}
		if got := p.UpstreamOrder(clock(), []string{first, spare}, row.serving); len(got) != 2 || got[0] != row.want {
			t.Errorf("got %s, want %s first", strings.Join(got, " "), row.want)
		}
	})
}
