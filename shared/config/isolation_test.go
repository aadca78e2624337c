package config

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func TestIsolationIsWithheldFromOlderNodesAndAdoptedLater(t *testing.T) {
	const level = 16 // 0.5.0
	for _, preset := range []string{"zerion-developer", "coingecko-demo", "alchemy-free"} {
		doc, _, err := Parse([]byte("providers: {api: {preset: " + preset + "}}"))
		if err != nil {
			t.Fatal(err)
		}
		older, withheld := doc.WithBuiltInsFor(level)
		if !slices.Contains(withheld, "providers.api.isolate_failures") || older.Compatibility(level).Unreadable != nil {
			t.Errorf("%s: %v are withheld, and %v unreadable", preset, withheld, older.Compatibility(level).Unreadable)
		}
		if older.Providers["api"].Count500s != CountPerTarget || older.FirstProbe("api") != 0 || older.OutdatedProviders() == nil {
			t.Errorf("%s: older nodes get %+v", preset, older.Providers["api"])
		}
		adopted, _, err := older.AdoptPresets(map[string]string{"api": ""})
		if err != nil || adopted.FirstProbe("api") != Duration(2*time.Second) {
			t.Errorf("%s is not adopted: %v", preset, err)
		}
	}
}

func TestEveryPresetIsolatesFailuresOnThePreviousRelease(t *testing.T) {
	const level = 18 // 0.6.0
	for preset := range latestPresets() {
		doc, _, err := Parse([]byte("providers: {api: {preset: " + preset + ", upstream: 'https://api.example.com'}}"))
		if err != nil {
			t.Fatal(err)
		}
		older, _ := doc.WithBuiltInsFor(level)
		if older.FirstProbe("api") != Duration(2*time.Second) {
			t.Errorf("%s: nodes of the previous release get %+v", preset, older.Providers["api"].IsolateFailures)
		}
	}
}

func TestInvalidRoutesAreRefused(t *testing.T) {
	for _, route := range []string{"", "coins//list", "coins/{id}", "coins/bit*"} {
		_, _, err := Parse([]byte(`providers: {api: {preset: coingecko, isolate_failures: {routes: ["` + route + `"]}}}`))
		if err == nil || !strings.Contains(err.Error(), "isolate_failures.routes[0]") {
			t.Errorf("%q: %v", route, err)
		}
	}
}
