package config

import (
	"os"
	"reflect"
	"strings"
	"testing"
)

func TestPresetsAreWrittenOut(t *testing.T) {
	for _, name := range Catalog() {
		doc, warnings, err := Parse([]byte("providers: {alchemy: {preset: " + name + "}}"))
		if _, hasEnded := endedPlans[name]; err != nil || (len(warnings) > 0) != hasEnded {
			t.Fatal(name, warnings, err)
		}
		stored, _, err := ParsePublished(doc.PublishedJSON())
		if err != nil || !stored.Equal(doc) || strings.Contains(string(doc.JSON()), `"preset"`) {
			t.Errorf("%s: %v: %s", name, err, doc.JSON())
		}
	}
	for _, text := range catalogTexts() {
		if !strings.Contains(text, "\nplans:\n  # Source, ") {
			t.Errorf("no source: %.40q", text)
		}
	}
}

func TestPresetOverrides(t *testing.T) {
	for own, want := range map[string]string{
		"upstream: 'https://example.org'":           `"upstream":"https://example.org"`,
		"retry: {times: 3}":                         `"retry":{"times":3,"delay":"50ms"}`,
		"retry: null":                               `"retry":{"times":1,"delay":"50ms"}`,
		"auth: {value_file: /key}":                  `"auth":{"type":"path","value_file":"/key","template"`,
		"auth: {type: none}, plan: ''":              `"auth":{"type":"none"},"timeout"`,
		"auth: {key_after: [/x]}":                   `"key_after":["/x"]`,
		"accounts: {a: {keys: [{value_env: KEY}]}}": `"auth":{"type":"path","template"`,
	} {
		doc, warnings, err := Parse([]byte("providers: {alchemy: {preset: alchemy-free, " + own + "}}"))
		if err != nil || len(warnings) > 0 {
			t.Fatal(own, warnings, err)
		}
		if got, _ := encode(doc.Providers); !strings.Contains(string(got), want) {
			t.Errorf("%s: %s lacks %s", own, got, want)
		}
	}
}

func TestPresetProblems(t *testing.T) {
	for own, want := range map[string]string{
		"preset: free":                                "use one of: alchemy alchemy-free",
		"preset: '${ALCHEMY_PLAN}'":                   "ALCHEMY_PLAN does not name a preset",
		"preset: [alchemy]":                           "expected text",
		"preset: alchemy, auth: 5":                    "expected an object",
		"preset: gemini, auth: {bearer_paths: [x]}":   "bearer_paths[0]",
		"preset: alchemy, auth: {bearer_paths: [/x]}": "does not apply to auth type path",
		"preset: alchemy, auth: {key_after: [x]}":     "key_after[0]",
		"preset: alchemy, cache_bypass: [jobs]":       "cache_bypass[0]",
		`preset: alchemy, signals: [{status: 400, means: pending, hint: "a\nb"}]`: "signals[0].hint",
	} {
		_, _, err := ParseFile([]byte("providers: {alchemy: {"+own+"}}"), func(string) (string, bool) { return "canary", true })
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "\n") || strings.Contains(err.Error(), "canary") {
			t.Errorf("%s: %v, want only %q", own, err, want)
		}
	}
}

func TestShippedFilesFollowThePlanVariables(t *testing.T) {
	for _, env := range []map[string]string{{}, {"ZERION_PLAN": "zerion-developer", "COINGECKO_PLAN": "coingecko-demo", "ALCHEMY_PLAN": "alchemy-free"}} {
		lookup := func(name string) (string, bool) { return env[name], true }
		want, _, err := DefaultFor(lookup)
		if err != nil || len(want.Plans) != len(env) || want.Equal(Default()) != (len(env) == 0) || want.Providers["alchemy"].Protocol != ProtocolJSONRPC {
			t.Fatal(want, err)
		}
		if p := want.Providers["coingecko"]; len(env) > 0 && p.Upstream+" "+p.Auth.Header != "https://api.coingecko.com x-cg-demo-api-key" {
			t.Errorf("a Demo key goes to %+v", p)
		}
		for _, file := range []string{"config/config.yaml", "config/demo.yaml", "k8s/base/config.yaml", "k8s/overlays/demo/config.yaml"} {
			text, _ := os.ReadFile("../../deploy/" + file)
			doc, warnings, err := ParseFile(text, lookup)
			if err != nil || len(warnings) > 0 {
				t.Fatal(file, warnings, err)
			}
			for name, p := range want.Providers {
				if strings.Contains(file, "demo") {
					p.Upstream = "http://fakeprovider:9100/" + name
				}
				if !reflect.DeepEqual(doc.Providers[name], p) {
					t.Errorf("%s: %+v, want %+v", file, doc.Providers[name], p)
				}
			}
		}
	}
}

// The parsed catalog doubles the memory of an idle node.
func TestFileWithoutPresetsLeavesTheCatalogUnread(t *testing.T) {
	read := catalog
	defer func() { catalog = read }()
	catalog = func() catalogTrees {
		t.Error("the catalog was read")
		return read()
	}
	if _, _, err := ParseOwnFile([]byte(`providers: {up: {upstream: "http://127.0.0.1:1"}}`), os.LookupEnv); err != nil {
		t.Fatal(err)
	}
}
