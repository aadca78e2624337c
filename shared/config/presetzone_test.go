package config

import (
	"fmt"
	"testing"
)

func TestDayEndsWhenTheVendorsDoes(t *testing.T) {
	const pacific, key = "America/Los_Angeles", "keys: [{value_env: KEY}]"
	for yaml, want := range map[string]string{
		"providers: {maps: {preset: google-maps}}":                                                                     pacific,
		"providers: {maps: {preset: google-maps, plan: own}}\nplans: {own: {extends: google-maps}}":                    pacific,
		"providers: {maps: {preset: google-maps, accounts: {a: {" + key + "}}}}":                                       pacific,
		"providers: {maps: {preset: google-maps, accounts: {a: {use: all}}}}\naccounts: {all: {" + key + "}}":          pacific,
		"providers: {maps: {preset: google-maps, accounts: {default: {renews: {zone: Europe/Berlin}}}}}":               "Europe/Berlin",
		"providers: {maps: {preset: google-maps, accounts: {default: {renews: {zone: UTC}}}}}":                         "UTC",
		`providers: {maps: {upstream: "https://maps.googleapis.com/maps/api", auth: {type: none}, plan: google-maps}}`: "UTC",
	} {
		doc := mustParse(t, yaml)
		stored, _, err := ParsePublished(doc.PublishedJSON())
		if err != nil {
			t.Fatal(err)
		}
		if got := zoneOfMaps(stored.WithPresets(doc.Presets())); got != want {
			t.Errorf("%s: the day is in %s, want %s", yaml, got, want)
		}
	}
}

func TestEachBuiltInPlanCanGetAnotherPeriod(t *testing.T) {
	for _, name := range builtInNames() {
		for _, per := range []string{"minute", "day", "month"} {
			_, _, err := Parse(fmt.Appendf(nil, "plans: {own: {extends: %s, windows: {added: {limit: 2M, per: %s}}}}", name, per))
			if err != nil {
				t.Errorf("%s with a %s: %v", name, per, err)
			}
		}
	}
}

func zoneOfMaps(doc *Document) string {
	return fmt.Sprint(doc.ProviderAccounts("maps")[0].Windows[0].Calendar.Zone)
}

func TestStoredDayStaysUntilThePresetIsAdopted(t *testing.T) {
	released := readCatalog(presetsOfF43711ad).presets["google-maps"]
	doc := parsed(t, fmt.Sprintf(`{"providers": {"maps": %s}}`, released.appendJSON(nil)))
	doc.record("maps", newPresetVersion("google-maps", presetValues(released)))
	adopted, _, err := doc.AdoptPresets(map[string]string{"maps": ""})
	if err != nil || zoneOfMaps(doc) != "UTC" || zoneOfMaps(adopted) != "America/Los_Angeles" {
		t.Errorf("the day is in %s before, and the adoption gives %v", zoneOfMaps(doc), err)
	}
}
