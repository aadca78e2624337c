package config

import (
	"strings"
	"testing"
	"time"
)

func TestMaxWaitBesideMaxConcurrent(t *testing.T) {
	for fields, want := range map[string]time.Duration{
		"max_wait: 0s":                    0,
		"max_concurrent: 4":               5 * time.Second,
		"max_concurrent: 4, max_wait: 0s": 0,
		"max_concurrent: 4, max_wait: 1m": time.Minute,
	} {
		file := []byte(`providers: {api: {upstream: "http://127.0.0.1:1", ` + fields + "}}")
		doc, _, err := Parse(file)
		if err != nil {
			t.Fatal(err)
		}
		for form, text := range map[string][]byte{"file": file, "JSON": doc.JSON(), "published": doc.PublishedJSON(), "short": doc.Short()} {
			again, _, err := Parse(text)
			if err != nil || time.Duration(again.Providers["api"].MaxWait) != want {
				t.Errorf("%s, %s: want %s, got %v in %s", fields, form, want, err, text)
			}
		}
	}
}

func TestMaxConcurrentIsRefusedWhereItCannotHold(t *testing.T) {
	for fields, want := range map[string]string{
		"hedge: {after: 1s}": "cannot be combined with max_concurrent",
		`plan: p, accounts: {a: {upstream: "http://127.0.0.1:2"}}`: "every account has another",
	} {
		_, _, err := Parse([]byte(`plans: {p: {windows: {day: {limit: 9, per: day}}}}
providers: {api: {upstream: "http://127.0.0.1:1", max_concurrent: 4, ` + fields + "}}"))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", fields, err)
		}
	}
}
