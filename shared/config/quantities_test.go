package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestQuantityRules(t *testing.T) {
	const input = "quantities: {input: {at: [usage.in]}}, "
	for plan, want := range map[string]string{
		input + "costs: [{cost_per: {input: 1}}]":                                                                        "",
		input + "costs: [{request_json: {at: model, is: a}, cost_per: {input: 2}}, {cost: 1}]":                           "",
		input + "costs: [{cost_per: {inptu: 1}}]":                                                                        "did you mean input",
		input + "costs: [{cost: 1}]":                                                                                     "no rule has it in cost_per",
		input + "costs: [{rpc: eth_call, cost_per: {input: 1}}]":                                                         "cannot be combined with",
		input + "costs: [{request_json: {at: model}, cost_per: {input: 1}}]":                                             "has no value to match",
		input + "costs: [{cost_per: {input: -1}}]":                                                                       "cost_per.input",
		"quantities: {input: {at: [a], sum: [steps.a]}}, costs: [{cost_per: {input: 1}}]":                                "",
		"quantities: {input: {at: [a], sum: [a..b]}}, costs: [{cost_per: {input: 1}}]":                                   "sum[0]",
		"quantities: {input: {}}, costs: [{cost_per: {input: 1}}]":                                                       "is missing",
		"quantities: {input: {at: [a.b.c.d.e.f.g.h.i]}}, costs: [{cost_per: {input: 1}}]":                                "is too long",
		"quantities: {input: {at: [a], estimate: {request: [a..b]}}}, costs: [{cost_per: {input: 1}}]":                   "is not a JSON path",
		input + "costs: [{request_json: {at: m, is: a}, cost_per: {input: 1}}, {request_json: {at: m, is: a}, cost: 1}]": "never reached",
	} {
		doc, warnings, err := Parse([]byte("plans: {p: {windows: {day: {limit: 100, per: day}}, " + plan + "}}"))
		if said := fmt.Sprint(warnings, err); !strings.Contains(said, want) || (want == "" && said != "[] <nil>") {
			t.Errorf("%s: %s, want %q", plan, said, want)
		}
		if want != "" || err != nil {
			continue
		}
		if again, _, err := ParsePublished(doc.PublishedJSON()); err != nil || !again.Equal(doc) || again.Plans["p"].Costs[0].Cost != 0 {
			t.Errorf("%s is published as %s: %v", plan, doc.PublishedJSON(), err)
		}
	}
}
