package period

import (
	"testing"
	"time"

	"apiproxy.internal/shared/quota"
)

// restoredDay has a limit of 2,400, which is 100 an hour. Its last write was at 6:00.
func restoredDay(used int64, away time.Duration) (l *Ledger, now time.Time) {
	days := func(now time.Time) (int64, time.Time) {
		begin := now.Truncate(24 * time.Hour)
		return begin.Unix(), begin.Add(24 * time.Hour)
	}
	lastWrite := time.Date(2027, time.January, 5, 6, 0, 0, 0, time.UTC)
	found := quota.PeriodRecord{Reserved: used * unit}
	found.Number, found.End = days(lastWrite)
	l, now = New(Params{Limit: 2400 * unit, Rule: days}, "restored", found, 1), lastWrite.Add(away)
	l.AssumeUseSince(now, lastWrite, found)
	l.Open()
	return l, now
}

func TestAssumedUse(t *testing.T) {
	for name, row := range map[string]struct {
		used    int64
		away    time.Duration
		assumed int64
	}{
		"the period's pace":     {60, 10*time.Hour + time.Second, 100},
		"at most the even pace": {1200, 5*time.Hour + time.Second, 500},
		"a tenth stays":         {2000, 12 * time.Hour, 360},
		"nothing was used":      {0, 10 * time.Hour, 0},
		"the period is spent":   {2400, time.Hour, 0},
		"a move":                {600, 30 * time.Second, 0},
		"only the current day":  {60, 68*time.Hour + time.Second, 20},
		"the clock is set back": {600, -time.Hour, 0},
		"the limit is exceeded": {3000, time.Hour, 0},
	} {
		l, now := restoredDay(row.used, row.away)
		if s := l.Status(now); s.Unaccounted != row.assumed*unit || s.Unavailable != s.Unaccounted || s.Foreign != 0 {
			t.Errorf("%s: want %d unaccounted: %+v", name, row.assumed, s)
		}
	}
}

func TestEvidenceReplacesAssumedUse(t *testing.T) {
	for name, state := range map[string]func(l *Ledger, now time.Time, total int64){
		"an operator": func(l *Ledger, now time.Time, total int64) { l.SetUsed(now, total) },
		"a node's total": func(l *Ledger, now time.Time, total int64) {
			l.Repair(now, quota.PeriodReport{Number: l.period.Number, Total: total})
		},
		"a provider's count": func(l *Ledger, now time.Time, total int64) {
			l.Report(now, "a", 1, true, quota.PeriodReport{Number: l.period.Number, Count: &quota.PeriodCount{Used: total}})
		},
	} {
		for _, total := range []int64{70 * unit, 900 * unit} { // The assumption gives 160.
			l, now := restoredDay(60, 10*time.Hour)
			state(l, now, total)
			if s := l.Status(now); s.Used != total || s.Unaccounted != 0 {
				t.Errorf("%s states %d: %+v", name, total, s)
			}
		}
	}
}
