package notify

import (
	"strings"
	"testing"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/period"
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
