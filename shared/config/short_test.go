package config

import "testing"

func TestShortIsWhatTheOperatorWrote(t *testing.T) {
	files := []string{
		`{"rate_limit":{},"proxy":{"cache_ttl":"5s"},"providers":{"own":{"upstream":"https://example.org"}}}`,
		`{"providers":{"eth":{"preset":"alchemy-free","upstream":"http://127.0.0.1:1","auth":{"value_file":"/key"}}},` +
			`"callers":{"job":{"addresses":["10.0.0.0/8"],"priority":"low"}}}`,
		`{"accounts":{"both":{"plan":"alchemy-free","keys":[{"name":"1","value_env":"A"}]}},` +
			`"providers":{"a":{"preset":"alchemy-free","accounts":{"default":{"use":"both"}}}}}`,
	}
	for _, preset := range []string{"zerion-demo", "coingecko-analyst", "alchemy-free", "openai"} {
		files = append(files, `{"providers":{"api":{"preset":"`+preset+`"}}}`)
	}
	for _, file := range files {
		doc, _, err := Parse([]byte(file))
		if err != nil {
			t.Fatal(file, err)
		}
		if short := string(doc.Short()); short != file {
			t.Errorf("got  %s\nwant %s", short, file)
		}
	}
}

func TestShortWritesOutWhatAPresetWouldChange(t *testing.T) {
	doc, _, err := Parse([]byte(`providers: {api: {preset: coingecko-demo}}`))
	if err != nil {
		t.Fatal(err)
	}
	provider := doc.Providers["api"]
	provider.CacheIgnore = nil
	doc.Providers["api"] = provider
	again, _, err := Parse(doc.Short())
	if err != nil || !again.Equal(doc) {
		t.Errorf("%s has another meaning: %v", doc.Short(), err)
	}
}

// shortByWholeDocuments is the definition of Short: it tries each omission in the whole document.
func shortByWholeDocuments(d *Document) []byte {
	tree := d.tree().without("revision")
	isSame := func(candidate *node) bool {
		doc, _, err := Parse(candidate.appendJSON(nil))
		return err == nil && doc.Equal(d)
	}
	for _, f := range tree.get("providers").fields {
		fits := func(provider *node) bool { return isSame(tree.withAt(provider, "providers", f.key)) }
		provider := f.value
		if version := d.presets[f.key]; version.name != "" {
			named := (&node{kind: kindObject}).with("preset", &node{kind: kindString, text: version.name})
			named.fields = append(named.fields, withoutPresetRules(provider, version.tree()).fields...)
			if fits(named) {
				provider = named
			}
		}
		tree = tree.withAt(withoutNeedless(provider, fits, "preset"), "providers", f.key)
	}
	for _, f := range fieldsOf(tree.get("plans")) {
		if short := tree.withAt(shortPlan(f.key, f.value), "plans", f.key); isSame(short) {
			tree = short
		}
	}
	return withoutNeedless(tree, isSame, "providers", "callers", "accounts").appendJSON(nil)
}

func TestShortOmitsWhatTheWholeDocumentAllows(t *testing.T) {
	for _, file := range []string{
		`providers: {}`,
		`{"rate_limit": {"per_provider": {}}, "providers": {}}`,
		`providers: {zerion: {upstream: "https://a.example"}}`,
		`rate_limit: {global: {rate: 5, burst: 5}, per_ip: {rate: 1, burst: 9}, per_provider: {a: {rate: 2, on_disconnect: closed}}}
proxy: {unknown_callers: refuse, cors: {origins: []}}
tracing: {endpoint: "http://127.0.0.1:1"}
callers: {job: {addresses: [10.0.0.0/8], budgets: {a: {day: {limit: 5, per: day}}}}}
providers: {a: {upstream: "https://a.example", max_concurrent: 2, max_wait: 0s}, b: {upstream: "https://b.example", hedge: {after: 1s}}}`,
		`plans:
  zerion-demo: {extends: zerion-demo, unit: calls}
  mine: {extends: zerion-demo, price: {amount: 1, per: 1k, currency: USD}}
  zerion-builder: {extends: zerion-builder}
  own: {unit: units, windows: {day: {limit: 5, per: day}}, costs: [{path: "*", cost: 1}]}
accounts: {both: {plan: own, keys: [{value_env: A}]}}
providers:
  a: {upstream: "https://a.example", plan: mine, stretch_ttl: {below: 20%, times: 3}, per_user: {rate: 1, burst: 1}}
  b: {upstream: "https://b.example", auth: {type: query, param: key}, accounts: {one: {use: both}, two: {plan: zerion-developer, keys: [{value_env: B}]}}}`,
	} {
		doc, _, err := Parse([]byte(file))
		if err != nil {
			t.Fatal(file, err)
		}
		if got, want := doc.Short(), shortByWholeDocuments(doc); string(got) != string(want) {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}
