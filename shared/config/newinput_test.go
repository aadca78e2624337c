package config

import (
	"fmt"
	"strings"
	"testing"
)

// stored reads a revision as a controller or a node does.
func stored(t *testing.T, text string) *Document {
	t.Helper()
	doc, _, err := ParsePublished([]byte(text))
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return doc
}

// expectStable checks that a document keeps its meaning when it is stored, revised, or printed and applied.
func expectStable(t *testing.T, doc *Document) {
	t.Helper()
	revised, _, err := doc.ParseRevised(doc.JSON())
	if err != nil {
		t.Fatal(err)
	}
	for way, got := range map[string]*Document{
		"stored": stored(t, string(doc.PublishedJSON())), "revised": revised,
		"printed": parsed(t, string(doc.JSON())), "printed short": parsed(t, string(doc.Short())),
	} {
		if !got.Equal(doc) {
			t.Errorf("%s: got  %s\nwant %s", way, got.JSON(), doc.JSON())
		}
	}
	if paths := doc.Compatibility(SchemaPrevious).Unreadable; paths != nil {
		t.Errorf("the previous release cannot read %v", paths)
	}
}

func TestDefaultCacheMode(t *testing.T) {
	for settings, want := range map[string]string{
		"":                                       CacheRFC9111,
		"protocol: http, max_concurrent: 4":      CacheRFC9111,
		"plan: coingecko-demo":                   CacheRFC9111,
		"cache_ttl: null":                        CacheRFC9111,
		"cache_ttl: 5s":                          CacheDefault,
		"cache_bypass: [/jobs/*]":                CacheRFC9111,
		"cache_key: {ignore: [x-trace]}":         CacheRFC9111,
		"cache_max_body_size: 1KiB":              CacheRFC9111,
		"cache_lifetimes: []":                    CacheRFC9111,
		"stale_if_error: 1h":                     CacheDefault,
		"stretch_ttl: {auto: true, max_age: 1h}": CacheDefault,
		"cache_mode: default":                    CacheDefault,
		"cache_mode: rfc9111, cache_ttl: 5s":     CacheRFC9111,
		"cache_mode: off":                        CacheOff,
		"protocol: jsonrpc":                      CacheDefault,
		"preset: zerion":                         CacheDefault,
		"preset: openai":                         CacheRFC9111,
	} {
		doc := parsed(t, "providers: {p: {upstream: 'http://127.0.0.1:1', "+settings+"}}")
		if got := doc.Providers["p"].CacheMode; got != want {
			t.Errorf("{%s}: %s, want %s", settings, got, want)
		}
		expectStable(t, doc)
	}
}

func TestDefaultShape(t *testing.T) {
	for window, want := range map[string]struct{ input, stored string }{
		"limit: 10, per: 1m":                    {ShapeRolling, ShapeBucket},
		"limit: 2, per: 1s":                     {ShapeRolling, ShapeBucket},
		"limit: 1, per: 1s":                     {ShapeBucket, ShapeBucket},
		"limit: 1.5, per: 1s":                   {ShapeBucket, ShapeBucket},
		"limit: 1, per: 1s, shape: bucket":      {ShapeBucket, ShapeBucket},
		"limit: 10, per: 1m, shape: bucket":     {ShapeBucket, ShapeBucket},
		"limit: 10, per: minute, shape: bucket": {ShapeBucket, ShapeBucket},
		"limit: 10, per: minute":                {ShapePeriod, ShapePeriod},
		"limit: 10, per: 61s":                   {ShapePeriod, ShapePeriod},
	} {
		text := fmt.Sprintf("plans: {p: {windows: {w: {%s}}}}\ncallers: {anonymous: {budgets: {zerion: {w: {%[1]s}}}}}", window)
		for doc, kind := range map[*Document]string{parsed(t, text): want.input, stored(t, text): want.stored} {
			plan, budget := doc.Plans["p"].Windows["w"], doc.Callers[Anonymous].Budgets["zerion"]["w"]
			if plan.Kind() != kind || budget.Kind() != kind {
				t.Errorf("{%s}: the plan has a %s and the budget a %s, want %s", window, plan.Kind(), budget.Kind(), kind)
			}
			expectStable(t, doc)
		}
	}
}

func TestBuiltInPlansKeepTheirShapes(t *testing.T) {
	for plans, want := range map[string]string{
		"p: {extends: alchemy-free}":                                                    ShapeBucket,
		"p: {extends: alchemy-free, windows: {throughput: {limit: 9k}}}":                ShapeBucket,
		"p: {extends: q}, q: {extends: alchemy-free}":                                   ShapeBucket,
		"p: {extends: alchemy-free, windows: {throughput: {per: minute}}}":              ShapePeriod,
		"p: {extends: alchemy-free, windows: {throughput: {shape: rolling}}}":           ShapeRolling,
		"p: {extends: coingecko-demo, windows: {throughput: {limit: 9, per: 1s}}}":      ShapeRolling,
		"p: {extends: alchemy-free}, alchemy-free: {windows: {month: {limit: 30000k}}}": ShapeBucket,
	} {
		doc := parsed(t, "plans: {"+plans+"}")
		if got := doc.Plans["p"].Windows["throughput"].Kind(); got != want {
			t.Errorf("%s: %s, want %s", plans, got, want)
		}
		expectStable(t, doc)
	}
	doc := parsed(t, "providers: {p: {preset: alchemy-free}}")
	if text := string(doc.PublishedJSON()); strings.Contains(text, ShapeBucket) || doc.OutdatedPlans() != nil {
		t.Errorf("the plan is not stored as the catalog has it: %s", text)
	}
}

// The file and the revision are those of a release with the earlier defaults.
func TestEditKeepsTheDefaultsOfAStoredRevision(t *testing.T) {
	const file = `{"plans": {"p": {"windows": {"w": {"limit": 10, "per": "1m"%s}}}}, "providers": {"api": {"upstream": "http://127.0.0.1:1", "plan": "p"%s}}}`
	before := fmt.Sprintf(file, "", "")
	for after, want := range map[string]string{
		before: "bucket default",
		fmt.Sprintf(file, `, "hold": "1m"`, `, "max_wait": "1s"`):              "bucket default",
		fmt.Sprintf(file, `, "shape": "rolling"`, `, "cache_mode": "rfc9111"`): "rolling rfc9111",
	} {
		merged, err := FileEdit{Before: File(before), After: File(after)}.Apply(stored(t, before))
		if err != nil {
			t.Fatal(err)
		}
		if got := merged.Document.Plans["p"].Windows["w"].Kind() + " " + merged.Document.Providers["api"].CacheMode; got != want {
			t.Errorf("%s: %s, want %s", after, got, want)
		}
	}
}

func TestOnlyNewInputEndsAbandonedGETsUnderMaxConcurrent(t *testing.T) {
	const up, capped = "upstream: 'http://127.0.0.1:1'", ", max_concurrent: 4"
	text := func(settings string) string { return "providers: {p: {" + settings + "}}" }
	ends := func(doc *Document) bool {
		stated := stored(t, string(doc.PublishedJSON())).Providers["p"].FinishAbandonedGETs
		return stated != nil && !*stated
	}
	for settings, want := range map[string]bool{
		up + capped: true, up + capped + ", cache_ttl: 5s": true,
		up + capped + ", finish_abandoned_gets: true": false, up + capped + ", protocol: jsonrpc": false, "preset: zerion" + capped: false,
	} {
		empty, file := additionsFile(t, "providers: {}"), additionsFile(t, text(settings))
		merged, err := FileEdit{Before: empty.File(), After: file.File()}.Apply(empty)
		if err != nil || ends(file) != want || ends(merged.Document) != want {
			t.Errorf("{%s}: want %v in a file and in an edit; %v", settings, want, err)
		}
	}
	for before, want := range map[*Document]bool{
		parsed(t, text(up)): true, stored(t, text(up)): true, stored(t, text(up+capped)): false, parsed(t, text("preset: zerion")): false,
	} {
		edited := before.tree().withAt(&node{kind: kindNumber, text: "5"}, "providers", "p", "max_concurrent").appendJSON(nil)
		revised, _, err := before.ParseRevised(edited)
		if err != nil {
			t.Fatal(err)
		}
		if applied := parsed(t, string(edited)).InheritPresets(before); ends(revised) != want || ends(applied) != want {
			t.Errorf("%s: %v by a command and %v as a whole, want %v", treeOf(before.Providers).appendJSON(nil), ends(revised), ends(applied), want)
		}
	}
	before, after := additionsFile(t, text(up+capped)), additionsFile(t, text(up+", max_concurrent: 5"))
	merged, err := FileEdit{Before: before.File(), After: after.File()}.Apply(stored(t, text(up+capped)))
	if err != nil || ends(merged.Document) {
		t.Errorf("an edit has changed the stored provider: %v", err)
	}
}

func TestPlanFromTheFileEndsTheStatementOfNoPlan(t *testing.T) {
	before, after := additionsFile(t, "providers: {p: {preset: zerion}}"), additionsFile(t, "providers: {p: {preset: zerion-demo}}")
	merged, err := FileEdit{Before: before.File(), After: after.File()}.Apply(parsed(t, "providers: {p: {preset: zerion, plan: '', cache_bypass: [/mine]}}"))
	if err != nil || !merged.Document.Equal(parsed(t, "providers: {p: {preset: zerion-demo, cache_bypass: [/mine]}}")) {
		t.Error(err, merged)
	}
}

func TestStatementOfNoPlanIsStored(t *testing.T) {
	for settings, lacks := range map[string]bool{
		"preset: zerion":                true,
		"preset: zerion, plan: ''":      false,
		"preset: zerion-demo":           false,
		"preset: zerion-demo, plan: ''": false,
		"upstream: 'http://a.example'":  false,
		"upstream: 'https://a.example', auth: {type: bearer, value_env: A}":                    true,
		"upstream: 'https://a.example', auth: {type: bearer, value_env: A}, plan: ''":          false,
		"upstream: 'https://a.example', max_concurrent: 2, max_wait: 0s, plan: ''":             false,
		"preset: zerion, accounts: {a: {plan: zerion-demo, keys: [{value_env: SOME_ZERION}]}}": false,
	} {
		doc := parsed(t, "providers: {p: {"+settings+"}}")
		if p := stored(t, string(doc.PublishedJSON())).Providers["p"]; p.LacksPlan() != lacks {
			t.Errorf("{%s}: it lacks a plan: %v, want %v", settings, p.LacksPlan(), lacks)
		}
		expectStable(t, doc)
	}
}
