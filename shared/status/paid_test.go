package status

import (
	"testing"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/wire"
)

func TestAvoidableCosts(t *testing.T) {
	job := wire.Paid{Reason: "header", Header: "X-Job-Id", Requests: 5, Units: 5000}
	because := func(reason string) wire.Paid { return wire.Paid{Reason: reason, Requests: 5, Units: 5000} }
	for name, test := range map[string]struct {
		paid wire.Paid // at each of two nodes
		key  config.KeyRules
		want string
	}{
		"header":      {paid: job, want: "paid_header(X-Job-Id)"},
		"ignored":     {paid: job, key: config.KeyRules{Ignore: []string{"x-job-*"}}},
		"intended":    {paid: job, key: config.KeyRules{Add: []string{"X-Job-Id"}}},
		"few":         {paid: wire.Paid{Reason: "no_cache", Requests: 4, Units: 9000}},
		"cheap":       {paid: wire.Paid{Reason: "no_cache", Requests: 90, Units: 900}},
		"unavoidable": {paid: because("expired")},
		"spelling":    {paid: because("spelling"), want: "paid_spelling"},
		"no-cache":    {paid: because("no_cache"), want: "paid_no_cache"},
		"credentials": {paid: because("credentials"), want: "paid_credentials"},
		"cookie":      {paid: because("set_cookie"), want: "paid_set_cookie"},
	} {
		node := []wire.Paid{test.paid, because("miss")}
		paid := describePaid(addPaid(addPaid(nil, node), node), &config.Provider{CacheKey: &test.key})
		doc := Document{Providers: map[string]Provider{"p": {State: "closed", SuccessRatio: 1, Credential: "ok", Paid: paid}}}
		got := ""
		for _, p := range doc.FindProblems() {
			if p.About == "provider" && p.Remedy != "" {
				got += p.Kind + p.Detail
			}
		}
		if got != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}
