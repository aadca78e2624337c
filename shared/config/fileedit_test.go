package config

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"
)

// editedDocument parses YAML without its outer braces, in which UP stands for an upstream.
func editedDocument(t *testing.T, text string) *Document {
	t.Helper()
	text = strings.ReplaceAll(text, "UP", "upstream: https://example.org")
	doc, _, err := ParseOwnFile([]byte("---\n{"+text+"}"), noEnvironment)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return doc
}

func TestFileEdit(t *testing.T) {
	tokens := func(list string) string { return "callers: {c: {addresses: [10.0.0.0/8], tokens: [" + list + "]}}" }
	keys := func(list string) string {
		return "providers: {g: {preset: coingecko-demo, accounts: {default: {keys: [" + list + "]}}}}"
	}
	const (
		a, b, x = "{name: a, value_env: A}", "{name: b, value_env: B}", "{name: x, value_env: X}"
		job     = "job: {addresses: [10.1.0.0/16]}"
		ttl     = ", proxy: {cache_ttl: 5s}"
	)
	for name, row := range map[string]struct{ before, after, current, want, conflicts, refused string }{
		"added providers and callers stay": {
			before: "providers: {p: {UP}}", after: "providers: {p: {UP}}" + ttl,
			current: "providers: {p: {UP}, q: {UP}}, callers: {" + job + "}", want: "providers: {p: {UP}, q: {UP}}, callers: {" + job + "}" + ttl,
		},
		"the file wins":            {before: "proxy: {cache_ttl: 1s}", after: "proxy: {cache_ttl: 2s}", current: "proxy: {cache_ttl: 3s}", want: "proxy: {cache_ttl: 2s}", conflicts: "proxy.cache_ttl"},
		"a default is written out": {after: "proxy: {cache_ttl: 60s}", current: "proxy: {cache_ttl: 3s}", conflicts: "proxy.cache_ttl"},
		"false is written out": {
			before: "providers: {p: {UP}}", after: "providers: {p: {UP, show_account: false}}",
			current: "providers: {p: {UP, show_account: true}}", want: "providers: {p: {UP}}", conflicts: "providers.p.show_account",
		},
		"another spelling": {before: "proxy: {cache_ttl: 120s}", after: "proxy: {cache_ttl: 2m}", current: "proxy: {cache_ttl: 3s}", want: "proxy: {cache_ttl: 3s}"},
		"an empty section": {before: tokens(a), after: "callers: {}", current: "callers: {c: {addresses: [10.0.0.0/8], tokens: [" + a + "]}, " + job + "}", want: "callers: {" + job + "}"},
		"a burst follows":  {before: "rate_limit: {global: {rate: 9}}", after: "rate_limit: {global: {rate: 2}}", current: "rate_limit: {global: {rate: 9}}", want: "rate_limit: {global: {rate: 2}}"},
		"an own burst stays": {
			before: "rate_limit: {global: {rate: 9}}", after: "rate_limit: {global: {rate: 2}}",
			current: "rate_limit: {global: {rate: 9, burst: 50}}", want: "rate_limit: {global: {rate: 2, burst: 50}}",
		},
		"a list is one field": {
			before: "proxy: {allowed_ips: [10.0.0.0/8]}", after: "proxy: {allowed_ips: [11.0.0.0/8]}",
			current: "proxy: {allowed_ips: [10.0.0.0/8, 12.0.0.0/8]}", refused: "proxy.allowed_ips: the edit would drop",
		},
		"another preset": {
			before: "providers: {g: {preset: coingecko-demo}}", after: "providers: {g: {preset: coingecko-basic}}",
			current: "providers: {g: {preset: coingecko-demo, cache_ttl: 9s, auth: {value_env: K}}}", want: "providers: {g: {preset: coingecko-basic, cache_ttl: 9s, auth: {value_env: K}}}",
		},
		"both add a provider": {
			before: "providers: {}", after: "providers: {p: {UP, cache_ttl: 1s}}",
			current: "providers: {p: {UP, retry: {times: 7}}}", want: "providers: {p: {UP, cache_ttl: 1s, retry: {times: 7}}}",
		},
		"a removed provider stays removed": {before: "providers: {p: {UP}, q: {UP}}", after: "providers: {p: {UP}, q: {UP}}" + ttl, current: "providers: {p: {UP}}", want: "providers: {p: {UP}}" + ttl},
		"a rename":                         {before: "providers: {p: {UP}}", after: "providers: {q: {UP}}", current: "providers: {p: {UP, cache_ttl: 1s}}", refused: "renaming it to q"},
		"a rename that orphans a limit": {
			before: "providers: {p: {UP}}", after: "providers: {q: {UP}}",
			current: "providers: {p: {UP}}, rate_limit: {per_provider: {p: {rate: 1}}}", refused: "rate_limit.per_provider.p",
		},
		"half a file":                   {before: "providers: {p: {UP}}" + ttl, after: ttl[2:], current: "providers: {p: {UP}}", refused: "incomplete"},
		"a removed token stays removed": {before: tokens(a), after: tokens(a + "," + b), current: tokens(x), want: tokens(x + "," + b)},
		"also under another name":       {before: tokens(a), after: tokens("{name: z, value_env: A}"), current: tokens(x), want: tokens(x)},
		"also with its caller":          {before: tokens(a), after: strings.Replace(tokens(a), "/8", "/9", 1), want: "callers: {c: {addresses: [10.0.0.0/9]}}", conflicts: "callers.c"},
		"also when its caller is renamed": {
			before: tokens(a + "," + b), after: strings.Replace(tokens(a+","+b), "{c:", "{d:", 1),
			current: tokens(b), want: strings.Replace(tokens(b), "{c:", "{d:", 1),
		},
		"a removed key stays removed when its account is renamed": {
			before: keys(a + "," + b), after: strings.Replace(keys(a+","+b), "default", "main", 1),
			current: keys(b), want: strings.Replace(keys(b), "default", "main", 1),
		},
		"the key of a removed provider may be used again": {
			before: keys(a), after: strings.Replace(keys(a), "{g:", "{h:", 1),
			current: "providers: {}", want: strings.Replace(keys(a), "{g:", "{h:", 1),
		},
		"both replace a token": {before: tokens(a), after: tokens("{name: a, value_env: B}"), current: tokens("{name: a, value_env: X}"), want: tokens("{name: a, value_env: B}"), conflicts: "callers.c.tokens.a"},
		"positions are no names": {
			before: keys("{value_env: A}"), after: keys("{value_env: A}, {value_env: B}"),
			current: keys("{value_env: A}, {value_env: X}"), want: keys("{value_env: A}, {value_env: X}, {value_env: B}"),
		},
		"both replace a key without a name": {
			before: keys("{value_env: A}"), after: keys("{value_env: B}"),
			current: keys("{value_env: X}"), want: keys("{value_env: B}"), conflicts: "providers.g.accounts.default.keys.1",
		},
		"the file removes a key": {before: keys(a + "," + b), after: keys(b), current: keys(a + "," + b + "," + x), want: keys(b + "," + x)},
	} {
		t.Run(name, func(t *testing.T) {
			edit := FileEdit{Before: editedDocument(t, row.before).File(), After: editedDocument(t, row.after).File()}
			merged, err := edit.Apply(editedDocument(t, row.current))
			if err != nil || row.refused != "" {
				if row.refused == "" || !strings.Contains(fmt.Sprint(err), row.refused) {
					t.Fatalf("error %v, want %q", err, row.refused)
				}
				return
			}
			if want := editedDocument(t, row.want); !merged.Document.Equal(want) {
				t.Errorf("got  %s\nwant %s", merged.Document.JSON(), want.JSON())
			}
			if got := strings.Join(merged.Conflicts, " "); got != row.conflicts {
				t.Errorf("conflicts %q, want %q", got, row.conflicts)
			}
		})
	}
}

func TestFileEditWithoutAnOldFile(t *testing.T) {
	after := editedDocument(t, "proxy: {cache_ttl: 5s}")
	for name, before := range map[string]File{"missing": nil, "damaged": File("{"), "of a newer release": File(`{"proxy":{"unheard_of":1}}`)} {
		edit := FileEdit{Before: before, After: after.File()}
		if _, err := edit.Apply(editedDocument(t, "")); !errors.Is(err, ErrUnknownBefore) {
			t.Errorf("%s: %v", name, err)
		}
		if merged, err := edit.Apply(after); err != nil || !merged.Document.Equal(after) {
			t.Errorf("%s, with the new file in force: %v", name, err)
		}
	}
}

func TestFileEditOfAPresetThatTheAPIChangedToo(t *testing.T) {
	with := func(preset string) *Document { return editedDocument(t, "providers: {g: {preset: "+preset+"}}") }
	merged, err := FileEdit{Before: with("coingecko-analyst").File(), After: with("coingecko-basic").File()}.Apply(with("coingecko-demo"))
	if err != nil {
		t.Fatal(err)
	}
	if got, want := treeOf(merged.Document.Providers), treeOf(with("coingecko-basic").Providers); !got.equal(want) {
		t.Errorf("got %s", got.appendJSON(nil))
	}
}

// Each side changes some of a few independent settings. The expected result is made from the
// choices, without any merge.
func TestFileEditProperties(t *testing.T) {
	settings := [][3]string{
		{"", "cache_ttl: 1s,", "cache_ttl: 2s,"},
		{"", "allowed_ips: [10.0.0.0/8],", "allowed_ips: [11.0.0.0/8, 12.0.0.0/8],"},
		{"", "p: {UP},", "p: {upstream: https://example.com},"},
		{"", "max_wait: 1s,", "max_wait: 2s,"},
		{"", "one: {addresses: [10.0.0.0/8]},", "one: {addresses: [11.0.0.0/8]},"},
		{"", "two: {addresses: [12.0.0.0/8]},", "two: {addresses: [13.0.0.0/8]},"},
	}
	document := func(choices [6]int) *Document {
		var parts []any
		for i, choice := range choices {
			parts = append(parts, settings[i][choice])
		}
		return editedDocument(t, fmt.Sprintf("proxy: {%s %s}, providers: {%s q: {%s UP}}, callers: {%s %s}", parts...))
	}
	random := rand.New(rand.NewPCG(43, 1))
	for range 100 {
		var before, after, current, want [6]int
		conflicts, dropsEntry := 0, false
		for i := range before {
			before[i], after[i], current[i] = random.IntN(3), random.IntN(3), random.IntN(3)
			want[i] = current[i]
			if after[i] != before[i] {
				want[i] = after[i]
			}
			if want[i] != current[i] && current[i] != before[i] {
				conflicts++
				isOfList := i == 1 || (i >= 4 && want[i] != 0) // A caller may go as a whole.
				dropsEntry = dropsEntry || (isOfList && current[i] != 0)
			}
		}
		edit := FileEdit{Before: document(before).File(), After: document(after).File()}
		merged, err := edit.Apply(document(current))
		if dropsEntry {
			if !strings.Contains(fmt.Sprint(err), "would drop") {
				t.Fatalf("%v to %v in %v: %v, want a refusal", before, after, current, err)
			}
			continue
		}
		if err != nil || !merged.Document.Equal(document(want)) || len(merged.Conflicts) != conflicts {
			t.Fatalf("%v to %v in %v: %v, conflicts %v", before, after, current, err, merged.Conflicts)
		}
		again, err := edit.Apply(merged.Document)
		if err != nil || !again.Document.Equal(merged.Document) {
			t.Fatalf("%v to %v in %v: the same edit again changes something: %v", before, after, current, err)
		}
	}
}

// Where the API has changed nothing, an edit leads to exactly the new file.
func TestFileEditOfAnUntouchedDocument(t *testing.T) {
	paths, _ := filepath.Glob("testdata/valid/*.yaml")
	var docs []*Document
	for _, path := range paths {
		text, err := ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		doc, _, err := ParseFile(text, func(string) (string, bool) { return "", false })
		if err != nil || string(doc.File()) != string(doc.file) {
			t.Fatalf("%s is not kept as it is written: %v", path, err)
		}
		if strings.Contains(string(doc.file), `"providers":{`) {
			docs = append(docs, doc)
		}
	}
	if len(docs) < 2 {
		t.Fatal("too few examples")
	}
	for i, before := range docs {
		for j, after := range docs {
			merged, err := FileEdit{Before: before.file, After: after.file}.Apply(before)
			if err != nil || !merged.Document.Equal(after) || merged.Conflicts != nil {
				t.Errorf("example %d to %d: %v, conflicts %v", i, j, err, merged.Conflicts)
			}
		}
	}
}

func TestFileHasValuesAndNothingElse(t *testing.T) {
	text := "# canary\nx-key: canary\nrevision: canary\nrate_limit: {global: {rate: '${RATE:-5}'}}\nproviders: {g: {preset: '${G_PLAN}'}}"
	doc, _, err := ParseFile([]byte(text), func(name string) (string, bool) { return map[string]string{"G_PLAN": "coingecko-demo"}[name], true })
	if err != nil {
		t.Fatal(err)
	}
	if got := string(doc.File()); got != `{"providers":{"g":{"preset":"coingecko-demo"}},"rate_limit":{"global":{"rate":5}}}` {
		t.Error(got)
	}
	doc.Proxy.CacheSize = 0
	if got := string(doc.File()); got != string(doc.JSON()) {
		t.Errorf("of a changed document: %s", got)
	}
}
