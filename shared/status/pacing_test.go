package status

import (
	"reflect"
	"testing"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/period"
)

func pacedMonth(t *testing.T) (*config.Document, config.Window) {
	t.Helper()
	doc, _, err := config.ParseFile([]byte("providers: {api: {preset: coingecko-demo, stretch_ttl: {auto: true, max_age: 30m}}}"),
		func(string) (string, bool) { return "", false })
	if err != nil {
		t.Fatal(err)
	}
	var month config.Window
	for _, w := range doc.ProviderAccounts("api")[0].Windows {
		if w.Paced {
			month = w
		}
	}
	return doc, month
}

func TestForecastStaysUntilPacingIsMeasured(t *testing.T) {
	doc, month := pacedMonth(t)
	begin := time.Date(2026, time.March, 1, 0, 0, 0, 0, time.UTC)
	now := begin.AddDate(0, 0, 10)
	unpaced := period.Of(month)
	unpaced.Paced = false
	record := quota.PeriodRecord{Number: begin.Unix(), End: begin.AddDate(0, 1, 0), Foreign: 7000 * int64(config.Unit)}
	ledger := period.New(unpaced, "test", record, 1)
	ledger.Tick(now)
	ledger.Configure(period.Of(month))
	for hours, hasForecast := range []bool{true, true, true, false} {
		known := ledger.Status(now.Add(time.Duration(hours) * time.Hour))
		w := describeWindow(month, known)
		w.describePacing(doc, "api", month, known)
		if (w.Forecast != nil) != hasForecast || w.Pacing.Insufficient {
			t.Errorf("after %d hours: forecast %v, %+v", hours, w.Forecast, w.Pacing)
		}
	}
}

func TestPacingBeforeAPaceIsMeasured(t *testing.T) {
	doc, month := pacedMonth(t)
	begin := time.Date(2026, time.March, 1, 0, 0, 0, 0, time.UTC)
	for used, want := range map[int64]*Pacing{
		7000:  {AgeSeconds: 1800},
		9995:  {AgeSeconds: 1800, Insufficient: true},
		10000: nil,
	} {
		record := quota.PeriodRecord{Number: begin.Unix(), End: begin.AddDate(0, 1, 0), Foreign: used * int64(config.Unit)}
		known := period.New(period.Of(month), "test", record, 1).Status(begin.AddDate(0, 0, 10))
		w := describeWindow(month, known)
		w.describePacing(doc, "api", month, known)
		if !reflect.DeepEqual(w.Pacing, want) {
			t.Errorf("%d used: %+v, want %+v", used, w.Pacing, want)
		}
	}
}
