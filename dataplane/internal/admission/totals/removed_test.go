package totals

import (
	"testing"
	"time"

	"apiproxy.internal/shared/config"
)

func TestRemovedWindowsLeaveTheFileAfterTheirPeriod(t *testing.T) {
	doc, _, err := config.Parse([]byte(`
plans: {p: {windows: {day: {limit: 1000, per: day}}}}
providers: {up: {upstream: "http://127.0.0.1:1", plan: p}}`))
	if err != nil {
		t.Fatal(err)
	}
	now := time.Date(2026, 1, 15, 12, 0, 0, 0, time.UTC)
	var saved Records
	totals := New(Options{
		Clock: func() int64 { return 1 }, Time: func() time.Time { return now }, Process: "test",
		Saved: Records{"ended": {End: now.Add(-time.Second)}, "running": {End: now.Add(time.Second)}},
		Save: func(all Records) error {
			saved = all
			return nil
		},
	})
	totals.Configure(doc)
	totals.Period(1, doc.Windows()[0])
	totals.Close()
	if _, kept := saved["running"]; !kept || len(saved) != 2 || saved[doc.Windows()[0].Name].End.IsZero() {
		t.Errorf("the file has %+v", saved)
	}
}
