package config

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
)

const (
	rateField     = "rate_limit: {global: {rate: %q}}"
	durationField = "proxy: {cache_ttl: %q}"
	sizeField     = "proxy: {max_body_size: %q}"
	presetField   = "providers: {coingecko: {preset: %q}}"
	perField      = "plans: {p: {extends: coingecko-demo, windows: {w: {limit: 5, per: %q}}}}"
)

// The controller also stores the file, which the previous release reads after a rollback.
func TestTypedValuesAreStoredClean(t *testing.T) {
	for _, row := range []struct{ field, clean, typed string }{
		{rateField, "100/d", "100/day|100 / d|100/D|100 per day|100 requests/Day|100\u00a0per day"},
		{rateField, "100/m", "100/min|100 RPM|100r/m|100 calls per minute"},
		{rateField, "1000/d", "1k/d|1,000/day|1 K per day"},
		{rateField, "1500000/d", "1.5M/day"},
		{rateField, "10/s", "10r/s|10rps|10 qps|10/sec"},
		{durationField, "30s", "30 s|30sec|30S| 30s "},
		{durationField, "5m", "5min|5 Mins|5 m"},
		{durationField, "1h30m", "1h 30m|1 hour 30 minutes"},
		{durationField, "500ms", "500 ms|500msec"},
		{perField, "10s", "10 s|10sec"},
		{sizeField, "10MB", "10 mb|10 MB"},
		{sizeField, "10MiB", "10m|10M|10Mi|10 mib"},
		{sizeField, "2048B", "2048 bytes"},
		{presetField, "coingecko-demo", "CoinGecko-Demo|coingecko_demo|CoinGecko Demo"},
	} {
		parse := func(written, variable string) *Document {
			doc, _, err := ParseFile(fmt.Appendf(nil, row.field, written), func(string) (string, bool) { return variable, true })
			if err != nil {
				t.Fatalf("%s%s: %v", written, variable, err)
			}
			return doc
		}
		want := parse(row.clean, "")
		for typed := range strings.SplitSeq(row.typed, "|") {
			for _, got := range []*Document{parse(typed, ""), parse("${COINGECKO_PLAN}", typed)} {
				if !got.Equal(want) || !bytes.Equal(got.File(), want.File()) {
					t.Errorf("%q is not stored as %s: %s", typed, row.clean, got.plainFile())
				}
			}
		}
	}
}

func TestAmbiguousValuesAreRefused(t *testing.T) {
	for field, values := range map[string]string{
		rateField:     "5/M|5 per M|5m/d|1,5/min|1.000/day|5/ms|5/month|5/",
		durationField: "30|5M|5 mo|1,5 s|1.000 s|1h 30|1 30s",
		sizeField:     "10 mbit|1,5m|99999999999t",
	} {
		for typed := range strings.SplitSeq(values, "|") {
			if _, _, err := Parse(fmt.Appendf(nil, field, typed)); err == nil || !strings.Contains(err.Error(), typed) {
				t.Errorf("%q: %v", typed, err)
			}
		}
	}
}

func TestPatchWithATypedPreset(t *testing.T) {
	patch := func(name string) []byte {
		return Default().PatchBase(fmt.Appendf(nil, `{"providers": {"coingecko": {"preset": %q}}}`, name))
	}
	if !bytes.Equal(patch("CoinGecko_Demo"), patch("coingecko-demo")) {
		t.Error("the old preset's host and header would stay")
	}
}

func TestAbbreviatedMinuteIsARollingWindow(t *testing.T) {
	for _, typed := range []string{"1 min", "1min", "1 Mins", "1minute", "1m", "60 sec"} {
		doc, _, err := Parse(fmt.Appendf(nil, "plans: {p: {windows: {w: {limit: 30, per: %s, on_disconnect: open}}}}", typed))
		if err != nil {
			t.Fatalf("%s: %v", typed, err)
		}
		if w := doc.Plans["p"].Windows["w"]; w.Kind() != ShapeRolling || w.Per.String() != "1m" {
			t.Errorf("%s is a %s of %s", typed, w.Kind(), w.Per)
		}
	}
}
