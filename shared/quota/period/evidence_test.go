package period

import (
	"testing"
	"time"

	"apiproxy.internal/shared/quota"
)

func TestForecastNeedsEvidence(t *testing.T) {
	const day = 24 * time.Hour
	begin := time.Date(2026, 6, 1, 0, 0, 0, 0, time.UTC)
	for name, row := range map[string]struct {
		length       time.Duration
		limit, burst int64
		from, every  time.Duration
		// warnedBy is the most that may be used at the first forecast. It is 0 if there must be none.
		warnedBy int64
	}{
		"two requests":                     {day, 300, 2, time.Hour, day, 0},
		"half the pace of a day, bursts":   {day, 300, 25, time.Minute, 4 * time.Hour, 0},
		"half the pace of a month":         {30 * day, 10_000, 83, time.Minute, 12 * time.Hour, 0},
		"a request in four minutes":        {day, 300, 1, time.Minute, 4 * time.Minute, 60},
		"a loop in the evening":            {day, 300, 5, 20 * time.Hour, time.Minute, 80},
		"a month that is a little short":   {30 * day, 10_000, 1, time.Minute, 4 * time.Minute, 400},
		"a month that is spent in an hour": {30 * day, 10_000, 200, time.Minute, time.Minute, 2000},
	} {
		rule := func(time.Time) (int64, time.Time) { return begin.Unix(), begin.Add(row.length) }
		l := New(Params{Limit: row.limit * unit, Usual: unit, Rule: rule}, "a", quota.PeriodRecord{}, 0)
		l.Open()
		l.Status(begin.Add(row.from - time.Minute))
		var warnedAt int64
		for at := row.from; at < row.length && warnedAt == 0; at += row.every {
			l.Status(begin.Add(at - time.Second))
			l.units.Repair(l.Reserved()+row.burst*unit, 0)
			s := l.Status(begin.Add(at))
			if !s.Forecast.IsZero() {
				warnedAt = s.Used / unit
			}
		}
		if warnedAt > row.warnedBy || (warnedAt == 0 && row.warnedBy > 0) {
			t.Errorf("%s: the first forecast is at %d used, want it by %d", name, warnedAt, row.warnedBy)
		}
	}
}
