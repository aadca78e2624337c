package config

import (
	"encoding/json"
	"slices"
	"testing"
)

// levelOf0130 is the schema level of release 0.13.0.
const levelOf0130 = 24

func TestRecordOfPresetsDecidesOnAbandonedGETs(t *testing.T) {
	hasNoUpgradeStep := func(path string) bool { return path != "providers.known.no_html" }
	for _, preset := range Catalog() {
		doc := mustParse(t, `providers: {known: {preset: `+preset+`}, own: {upstream: "http://127.0.0.1:1", auth: {type: none}}}`)
		if unreadable := doc.Compatibility(levelOf0130).Unreadable; slices.ContainsFunc(unreadable, hasNoUpgradeStep) {
			t.Errorf("%s: a rollback could not read %v", preset, unreadable)
		}
		records, _ := json.Marshal(doc.Presets())
		stored, _, err := ParsePublished(doc.PublishedJSON())
		if err != nil {
			t.Fatal(err)
		}
		stored = stored.WithPresets(DecodePresets(records))
		if !stored.FinishesAbandonedGETs("known") || stored.FinishesAbandonedGETs("own") {
			t.Errorf("%s: only the preset's provider must finish them", preset)
		}
	}
}

func TestStoredPlanWithoutTheRulesOnStreamsIsOutdated(t *testing.T) {
	isOnStreams := func(c Cost) bool {
		return c.RequestJSON != nil && (c.RequestJSON.At == "stream_options.include_usage" || (c.RequestJSON.At == "stream" && c.Unpriced))
	}
	for _, name := range []string{"openai", "anthropic", "gemini"} {
		doc := mustParse(t, "providers: {api: {preset: "+name+"}}")
		doc.Plans[name].Costs = slices.DeleteFunc(slices.Clone(doc.Plans[name].Costs), isOnStreams)
		doc.Plans[name].Signals = nil // They are newer than that version.
		if got := doc.OutdatedPlans(); !slices.Equal(got, []string{name}) {
			t.Fatalf("%s: outdated are %v", name, got)
		}
		adopted, err := doc.AdoptPlans([]string{name})
		if err != nil || !slices.ContainsFunc(adopted.Plans[name].Costs, isOnStreams) {
			t.Errorf("%s: the rules are not adopted: %v", name, err)
		}
	}
}
