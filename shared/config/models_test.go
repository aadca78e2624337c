package config

import (
	"slices"
	"strings"
	"testing"
)

func TestMostLeftWarnsOfSplitConversations(t *testing.T) {
	const two = "accounts: {a: {keys: [{value_env: A}]}, b: {keys: [{value_env: B}]}}"
	for provider, want := range map[string]bool{
		"preset: openai, pick: most_left, " + two:                                  true,
		"preset: anthropic-tier-1, pick: most_left, " + two:                        true,
		"preset: openai, pick: in_order, " + two:                                   false,
		"preset: openai-tier-1, pick: most_left, " + two:                           true,
		"preset: cloudflare-api, pick: most_left, " + two:                          false,
		"preset: alchemy-free, pick: most_left, " + two:                            false,
		"preset: gemini, pick: most_left, accounts: {a: {keys: [{value_env: A}]}}": false,
	} {
		_, warnings, err := Parse([]byte("providers: {api: {" + provider + "}}"))
		got := slices.ContainsFunc(warnings, func(p Problem) bool { return p.Path == "providers.api.pick" })
		if err != nil || got != want {
			t.Errorf("%s: %v %v", provider, warnings, err)
		}
	}
}

func TestUnitChanges(t *testing.T) {
	with := func(preset, caller string) *Document {
		doc, _, err := Parse([]byte("providers: {llm: {preset: " + preset + "}}\ncallers: {" + caller + ": {budgets: {llm: {day: {limit: 1M, per: day}}}}}"))
		if err != nil {
			t.Fatal(err)
		}
		return doc
	}
	before := with("openai-tier-1", "job")
	got := UnitChanges(before, with("openai", "job"))
	if len(got) != 1 || got[0].Path != "callers.job.budgets.llm" || !strings.Contains(got[0].Message, "tokens instead of requests") {
		t.Errorf("another unit: %v", got)
	}
	got = slices.Concat(UnitChanges(before, with("anthropic-tier-1", "job")), UnitChanges(before, with("openai", "new")), UnitChanges(nil, before))
	if len(got) > 0 {
		t.Errorf("the same unit, or a new budget: %v", got)
	}
}
