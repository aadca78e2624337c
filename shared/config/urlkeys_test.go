package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestWhichPathsLookLikeKeys(t *testing.T) {
	for path, want := range map[string]bool{
		"services/ProductCatalogServiceV2":                false,
		"rest/GetCustomerOrderByIdList":                   false,
		"v2/aB-cDeFgHiJkLmNoPqRs7":                        true,
		"v1/internationalizationservice":                  false,
		"v1/models/gemini-2.5-flash:generateContent":      false,
		"bot123456789:AAHdqTcvCH1vGWJxfSeofSAs0K5PALDsaw": true,
		"v2/sk.eyJ1IjoiYWJjZGVmZzEyMzQ1Njc4OSJ9":          true,
	} {
		if URLHasKey("https://a.example/"+path) != want {
			t.Errorf("%s: want %v", path, want)
		}
	}
}

func TestChangeThatAddsAKeyToAURLIsRefused(t *testing.T) {
	const key = "aB3dE5fG7hI9jK1lM3nO5"
	for settings, path := range map[string]string{
		`upstream: "https://a.example/v2/KEY"`:                                                       "providers.p.upstream",
		`websocket: {upstream: "wss://a.example/KEY"}`:                                               "providers.p.websocket.upstream",
		`accounts: {a: {upstream: "https://a.example/KEY/rpc"}}`:                                     "providers.p.accounts.a.upstream",
		`accounts: {a: {usage: {url: "https://a.example/used?key=KEY", window: month, used: used}}}`: "providers.p.accounts.a.usage.url",
		`upstream: "https://KEY.example/v2"`:                                                         "",
	} {
		text := "providers: {p: {preset: alchemy-free, " + strings.ReplaceAll(settings, "KEY", key) + "%s}}"
		doc, warnings, err := Parse(fmt.Appendf(nil, text, ""))
		if err != nil {
			t.Fatalf("%s: %v", settings, err)
		}
		for _, message := range []string{fmt.Sprint(warnings), fmt.Sprint(KeysInURLs(nil, doc)), fmt.Sprint(KeysInURLs(Default(), doc))} {
			namesAll := strings.Contains(message, path+": the URL seems") && strings.Contains(message, "type: path") && strings.Contains(message, "url_has_no_key")
			if namesAll != (path != "") || strings.Contains(message, key) {
				t.Errorf("%s: %s", settings, message)
			}
		}

		inForce, warnings, _ := ParsePublished(doc.PublishedJSON())
		renamed := parsed(t, strings.Replace(fmt.Sprintf(text, ""), "{p:", "{q:", 1))
		if err := KeysInURLs(inForce, renamed); err != nil || warnings != nil {
			t.Errorf("%s, once it is stored: %v, %v", settings, warnings, err)
		}
		if err := KeysInURLs(nil, parsed(t, string(inForce.Short()))); err != nil {
			t.Errorf("%s, printed for a file: %v", settings, err)
		}
		other := parsed(t, strings.ReplaceAll(fmt.Sprintf(text, ""), key, "z9Y"+key))
		if err := KeysInURLs(inForce, other); (err != nil) != (path != "") {
			t.Errorf("%s, with another key: %v", settings, err)
		}

		stated := additionsFile(t, fmt.Sprintf(text, ", url_has_no_key: true"))
		before := additionsFile(t, "providers: {}")
		merged, err := FileEdit{Before: before.File(), After: stated.File()}.Apply(before)
		if err != nil || KeysInURLs(nil, stated) != nil || KeysInURLs(before, merged.Document) != nil || stated.Format() != 1 {
			t.Errorf("%s is refused, or blocks a rollback, although it has no key: %v", settings, err)
		}
	}
}
