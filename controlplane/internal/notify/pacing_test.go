package notify

import (
	"strings"
	"testing"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota/period"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/wire"
)

func TestForecastAdvisesOnPacing(t *testing.T) {
	end := time.Date(2027, time.February, 1, 0, 0, 0, 0, time.UTC)
	cluster := Cluster{Window: func(w config.Window) (period.Status, bool) {
		return period.Status{Limit: int64(w.Limit), End: end, Forecast: end.Add(-time.Hour)}, true
	}}
	for provider, want := range map[string]string{
		"preset: coingecko-demo": "apiproxy providers set api stretch_ttl.auto=true stretch_ttl.max_age=30m",
		"preset: coingecko-demo, stretch_ttl: {auto: true, max_age: 30m}": "max_age is not enough.",
		"preset: alchemy-free": "00:00 UTC.",
	} {
		doc, _, err := config.Parse([]byte("providers: {api: {" + provider + "}}"))
		if err != nil {
			t.Fatal(err)
		}
		if got := NewWatch(doc).Alerts(cluster); len(got) != 1 || !strings.HasSuffix(got[0].Text, want) {
			t.Errorf("%s: got %+v, want an alert that ends in %q", provider, got, want)
		}
	}
}

func TestForecastStaysIfPacingCannotReachTheTraffic(t *testing.T) {
	end := time.Date(2027, time.February, 1, 0, 0, 0, 0, time.UTC)
	doc, _, err := config.Parse([]byte("providers: {api: {preset: coingecko-demo, stretch_ttl: {auto: true, max_age: 30m}}}"))
	if err != nil {
		t.Fatal(err)
	}
	trend := end.Add(-time.Hour)
	window := func(w config.Window) (period.Status, bool) {
		return period.Status{Limit: int64(w.Limit), End: end, Trend: trend, Pressure: 1}, w.Paced
	}
	for effect, want := range map[wire.Pacing]string{
		{Paid: 9}:                    "",
		{Paid: 9, NoCache: 9}:        "See the setting cache_lifetimes.ignore_no_cache.",
		{Paid: 9, MustRevalidate: 9}: "See the setting cache_ignore: [must-revalidate].",
	} {
		stats := &wire.Stats{Providers: []wire.ProviderStats{{Name: "api", Pacing: &effect}}}
		got := NewWatch(doc).Alerts(Cluster{Window: window, Status: func() status.Document {
			return status.Summarize(status.Cluster{Document: doc, Window: window, Members: []status.Member{{Stats: stats}}})
		}})
		if want == "" && len(got) == 0 {
			continue
		}
		if want == "" || len(got) != 1 || !got[0].Forecast.Equal(trend) || !strings.HasSuffix(got[0].Text, want) || strings.Contains(got[0].Text, "max_age") {
			t.Errorf("%+v: got %+v, want %q", effect, got, want)
		}
	}
}

func TestEarlyForecastDoesNotSuppressALaterOne(t *testing.T) {
	end := time.Date(2027, time.February, 1, 0, 0, 0, 0, time.UTC)
	doc, _, err := config.Parse([]byte("providers: {api: {preset: coingecko-demo}}"))
	if err != nil {
		t.Fatal(err)
	}
	conditions := map[string]bool{}
	for percent := int64(5); percent < 80; percent++ {
		cluster := Cluster{Window: func(w config.Window) (period.Status, bool) {
			return period.Status{Limit: int64(w.Limit), Used: int64(w.Limit) * percent / 100, End: end, Forecast: end.Add(-time.Hour)}, true
		}}
		for _, alert := range NewWatch(doc).Alerts(cluster) {
			conditions[alert.Condition] = true
		}
	}
	if len(conditions) != 3 {
		t.Errorf("want an early forecast, one at half and one at three quarters: %v", conditions)
	}
}
