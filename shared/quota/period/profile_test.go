package period

import (
	"encoding/json"
	"testing"
	"time"

	"apiproxy.internal/shared/quota"
)

func utcDay(now time.Time) (int64, time.Time) {
	begin := now.Truncate(24 * time.Hour)
	return begin.Unix(), begin.Add(24 * time.Hour)
}

// pacedDays plays days of 2,000 units, with a new process every hour. Full pressure saves nine requests
// in ten. It returns each day's highest pressure and use.
func pacedDays(t *testing.T, days int, perMinute func(day, minute int) float64) (highest []quota.Pressure, spent []float64) {
	t.Helper()
	highest = make([]quota.Pressure, days)
	spent = make([]float64, days)
	params := Params{Limit: 2000 * unit, Rule: utcDay, Paced: true}
	l := New(params, "a", quota.PeriodRecord{}, 0)
	for i := range days * 1440 {
		day, minute := i/1440, i%1440
		if minute%60 == 0 {
			var found quota.PeriodRecord
			stored, _ := json.Marshal(l.period.record())
			err := json.Unmarshal(stored, &found)
			if err != nil {
				t.Fatal(err)
			}
			l = New(params, "a", found, 1)
		}
		pressure := l.Status(noon.Add(12*time.Hour + time.Duration(i)*time.Minute)).Pressure
		highest[day] = max(highest[day], pressure)
		saved := perMinute(day, minute) * 0.9 * float64(pressure) / float64(quota.FullPressure)
		spent[day] += perMinute(day, minute) - saved
		l.sinceStep.saved = int64(saved * unit)
		l.period.Foreign = int64(spent[day] * unit)
	}
	return highest, spent
}

func workingHours(requests float64, minute int) float64 {
	if minute < 60 || minute >= 600 {
		return 0
	}
	return requests / 540
}

func TestBusyMorningIsHardlyPacedAfterTheFirstDay(t *testing.T) {
	highest, _ := pacedDays(t, 4, func(_, minute int) float64 { return workingHours(1500, minute) })
	if highest[0] < quota.FullPressure/2 || max(highest[1], highest[2], highest[3]) > quota.FullPressure/6 {
		t.Errorf("pressures %v", highest)
	}
}

func TestCorrectionIsNoTraffic(t *testing.T) {
	l := New(Params{Limit: 300 * unit, Rule: utcDay, Paced: true}, "a", quota.PeriodRecord{}, 0)
	now := noon
	for _, c := range []struct {
		used int64
		want quota.Pressure
	}{{100, 0}, {250, quota.FullPressure}, {25, 0}} {
		l.SetUsed(now, c.used*unit)
		now = now.Add(time.Minute)
		if got := l.Status(now).Pressure; got != c.want || l.period.Profile.Today[23] != 0 {
			t.Errorf("%d used: pressure %d, profile %v", c.used, got, l.period.Profile.Today)
		}
	}
}

func TestYesterdayDoesNotHideAShortage(t *testing.T) {
	for name, traffic := range map[string]func(day, minute int) float64{
		"always short": func(_, minute int) float64 { return workingHours(6000, minute) },
		"surge":        func(day, _ int) float64 { return float64(1 + 3*(day/2)) },
	} {
		_, spent := pacedDays(t, 5, traffic)
		for day, used := range spent {
			if used > 2000 {
				t.Errorf("%s: day %d needs %.0f", name, day, used)
			}
		}
	}
}
