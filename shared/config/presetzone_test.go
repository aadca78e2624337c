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
		"providers: {maps: {preset: google-maps, accounts: {a: {" + key + ", renews: {day: 5}}}}}":                     pacific,
		"providers: {maps: {preset: google-maps, accounts: {a: {use: all}}}}\naccounts: {all: {" + key + "}}":          pacific,
		"providers: {maps: {preset: google-maps, accounts: {default: {renews: {zone: Europe/Berlin}}}}}":               "Europe/Berlin",
		"providers: {maps: {preset: google-maps, accounts: {default: {renews: {zone: UTC}}}}}":                         "UTC",
		`providers: {maps: {upstream: "https://maps.googleapis.com/maps/api", auth: {type: none}, plan: google-maps}}`: "UTC",
	} {
		stored, _, err := ParsePublished(mustParse(t, yaml).PublishedJSON())
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(stored.ProviderAccounts("maps")[0].Windows[0].Calendar.Zone); got != want {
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
