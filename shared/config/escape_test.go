package config

import (
	"fmt"
	"strings"
	"testing"
)

// withJob has two providers and a caller job with these fields, and then the rest.
func withJob(t *testing.T, fields, rest string) *Document {
	t.Helper()
	doc, _, err := Parse([]byte(`providers:
  a: {upstream: "http://127.0.0.1:1", auth: {type: none}}
  b: {upstream: "http://127.0.0.1:2", auth: {type: none}}
callers:
  job: {tokens: [{value_env: JOB}], ` + fields + "}\n" + rest))
	if err != nil {
		t.Fatal(err)
	}
	return doc
}

const (
	dayBudget     = "budgets: {a: {day: {limit: 5, per: day}}}"
	refuseUnknown = "proxy: {unknown_callers: refuse}"
	allowUnknown  = "proxy: {unknown_callers: allow}"
	withAnonymous = "  anonymous: {}"
)

func TestAddedRestrictionNeedsADecision(t *testing.T) {
	for _, row := range []struct{ before, after, refusedAt string }{
		{"", "priority: low, max_wait: 1s", ""},
		{"", dayBudget, "budgets"},
		{"", "budgets: {a: {day: {limit: 5, per: day, enforce: false}}}", "budgets"},
		{"", "providers: [a, b]", "providers"},
		{"", "providers: []", "providers"},
		{"", "allow: {a: [{http_method: GET}]}", "allow"},
		{"", "deny: {a: [{http_method: POST}]}", "deny"},

		{dayBudget, dayBudget + ", priority: low", ""},
		{dayBudget, "budgets: {a: {day: {limit: 2, per: day}}}", ""},
		{dayBudget, "", ""},
		{dayBudget, "budgets: {a: {day: {limit: 5, per: day}, month: {limit: 9, per: month}}}", "budgets"},
		{dayBudget, "budgets: {b: {day: {limit: 5, per: day}}}", "budgets"},
		{"providers: [a]", "providers: [a, b]", ""},
		{"providers: [a, b]", "providers: [a]", "providers"},
		{"allow: {a: [{path: /x}]}", "allow: {a: [{path: /y}, {path: /x}]}", ""},
		{"allow: {a: [{path: /x}]}", "allow: {a: [{path: /x*}]}", ""},
		{"allow: {a: [{path: /y}, {path: /x}]}", "allow: {a: [{path: /x}]}", "allow"},
		{"deny: {a: [{path: /y}, {request_json: {at: model, is: big}}]}", "deny: {a: [{request_json: {at: model, is: big}}]}", ""},
		{"deny: {a: [{path: /x}]}", "deny: {a: [{path: /x}, {path: /y}]}", "deny"},
	} {
		before := withJob(t, row.before, "")
		err := EscapableRestrictions(before, withJob(t, row.after, ""))
		isNamed := err != nil && strings.Contains(err.Error(), "callers.job."+row.refusedAt) && strings.Contains(err.Error(), "proxy.unknown_callers")
		if (err != nil) != (row.refusedAt != "") || isNamed != (err != nil) {
			t.Errorf("%+v: %v", row, err)
		}
		for _, decision := range []string{refuseUnknown, allowUnknown, withAnonymous} {
			if err := EscapableRestrictions(before, withJob(t, row.after, decision)); err != nil {
				t.Errorf("%+v with %s: %v", row, decision, err)
			}
		}
	}
}

func TestDecisionCannotBeUnsetButAnonymousCanBeRemoved(t *testing.T) {
	undecided := withJob(t, dayBudget, "")
	for decision, isRefused := range map[string]bool{refuseUnknown: true, allowUnknown: true, withAnonymous: false, "": false} {
		before := withJob(t, dayBudget, decision)
		if err := EscapableRestrictions(before, undecided); (err != nil) != isRefused {
			t.Errorf("after %q: %v", decision, err)
		}
		if err := EscapableRestrictions(before, withJob(t, "", "")); err != nil {
			t.Errorf("without restrictions after %q: %v", decision, err)
		}
	}
	if EscapableRestrictions(nil, undecided) == nil {
		t.Error("a first start is not refused")
	}
}

func TestEachEscapableRestrictionHasAWarning(t *testing.T) {
	for _, fields := range []string{dayBudget, "providers: [a]", "providers: [a, b]", "deny: {a: [{path: /x}]}"} {
		_, warnings, err := Parse(withJob(t, fields, "").JSON())
		if err != nil || strings.Count(fmt.Sprint(warnings), "set proxy.unknown_callers") != 1 {
			t.Errorf("%s: %v, %v", fields, warnings, err)
		}
	}
}

func TestLostIdentityIsWarnedOfWhileAnonymousIsServed(t *testing.T) {
	before := withJob(t, "addresses: [10.0.0.0/8]", "")
	for name, row := range map[string]struct {
		change func(*Document)
		warns  bool
	}{
		"nothing":       {func(*Document) {}, false},
		"a new name":    {func(d *Document) { d.Callers = map[string]*Caller{"task": d.Callers["job"]} }, false},
		"no caller":     {func(d *Document) { delete(d.Callers, "job") }, true},
		"no token":      {func(d *Document) { d.Callers["job"].Tokens = nil }, true},
		"another token": {func(d *Document) { d.Callers["job"].Tokens[0] = HashedToken("1", "other") }, true},
		"no address":    {func(d *Document) { d.Callers["job"].Addresses = nil }, true},
	} {
		for rest, isServed := range map[string]bool{"": true, allowUnknown: true, refuseUnknown: false, "  anonymous: {providers: []}": false} {
			after := withJob(t, "addresses: [10.0.0.0/8]", rest)
			row.change(after)
			if warnings := RemovedIdentities(before, after); (len(warnings) == 1) != (row.warns && isServed) {
				t.Errorf("%s, %q: %v", name, rest, warnings)
			}
		}
	}
}
