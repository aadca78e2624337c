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
