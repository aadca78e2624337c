package config

import "testing"

// An operator who only adopts presets must be able to roll back. For one release, let code supply a new
// value from the record of presets, as FinishesAbandonedGETs does.
func TestPreviousReleaseReadsEveryPreset(t *testing.T) {
	docs := map[string]*Document{"the default": Default(), "the built-in plans": mustParse(t, BuiltInPlans)}
	for _, name := range Catalog() {
		docs[name] = parsed(t, "providers: {p: {preset: "+name+"}}")
	}
	for name, doc := range docs {
		if got := doc.Compatibility(SchemaPrevious).Unreadable; got != nil {
			t.Errorf("%s: the previous release cannot read %v", name, got)
		}
	}
}

func TestFormatIsThatOfTheLowestLevelThatReads(t *testing.T) {
	const first = 23 // Level 24 has max_concurrent, and 25 has no_html.
	for fields, want := range map[string]int{
		"":                                     1,
		"no_html: false":                       1,
		"per_user: {rate: 5, burst: 5}":        1,
		"max_concurrent: 4, protocol: jsonrpc": 2,
		"no_html: true":                        3,
		"max_concurrent: 4, no_html: true":     3,
	} {
		doc := parsed(t, "providers: {p: {upstream: 'http://127.0.0.1:1', "+fields+"}}")
		if got := doc.formatSince(first); got != want || doc.Format() != 1 {
			t.Errorf("{%s}: format %d since level %d, want %d; as stored %d, want 1", fields, got, first, want, doc.Format())
		}
	}
}
