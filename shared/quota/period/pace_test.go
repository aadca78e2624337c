package period

import (
	"math"
	"testing"
	"time"

	"apiproxy.internal/shared/quota"
)

var noon = time.Date(2026, 6, 10, 12, 0, 0, 0, time.UTC)

func TestForecast(t *testing.T) {
	end := noon.Add(20 * 24 * time.Hour)
	for _, row := range []struct {
		left      int64
		perSecond float64
		want      time.Time
	}{
		{1000, 1, noon.Add(1000 * time.Second)},
		{1000, 0.3, noon.Add(3333 * time.Second)},
		{0, 1, noon},
		{-5, 0, noon},
		{1000, 0, time.Time{}},
		{20 * 24 * 3600, 1, time.Time{}}, // at the boundary itself: it lasts
		{20*24*3600 - 1, 1, end.Add(-time.Second)},
		{quota.MaxTotal, 1e-9, time.Time{}},
	} {
		if got := forecast(noon, row.left, row.perSecond, end); !got.Equal(row.want) {
			t.Errorf("%d left at %g/s: %v, want %v", row.left, row.perSecond, got, row.want)
		}
	}
}

func TestPace(t *testing.T) {
	const day = 24 * time.Hour
	type use struct {
		after time.Duration // since noon
		used  int64
	}
	for _, row := range []struct {
		name  string
		known []use
		now   use
		want  float64 // in a day
	}{
		{"nothing is known", nil, use{0, 500}, 0},
		{"even use for two days", []use{{0, 0}, {day / 2, 50}, {day, 100}, {3 * day / 2, 150}}, use{2 * day, 200}, 100},
		{"only the last day counts", []use{{0, 0}, {day, 900}, {3 * day / 2, 950}}, use{2 * day, 1000}, 100},
		{"between two points it was used evenly", []use{{0, 0}, {2 * day, 200}}, use{5 * day / 2, 300}, 150},
		{"half a day is known", []use{{0, 0}}, use{day / 2, 50}, 100},
		{"a first minute says little", []use{{0, 0}}, use{time.Minute, 10}, 100},
		{"less is used than before", []use{{0, 100}}, use{day, 50}, 0},
		{"the time of day went back", []use{{0, 0}, {5 * day, 5}, {day, 100}}, use{2 * day, 200}, 100},
	} {
		var p pace
		for _, u := range row.known {
			p.note(noon.Add(u.after), u.used, day)
		}
		if got := p.perSecond(noon.Add(row.now.after), row.now.used, day) * day.Seconds(); math.Abs(got-row.want) > 0.01 {
			t.Errorf("%s: %g a day, want %g", row.name, got, row.want)
		}
	}
}

// What is remembered does not grow, however often it is noted.
func TestPaceIsBounded(t *testing.T) {
	var p pace
	for i := range 100_000 {
		p.note(noon.Add(time.Duration(i)*time.Second), int64(i), time.Hour)
	}
	if n := len(p.points); n > pointsKept+2 {
		t.Errorf("%d points", n)
	}
	if got := p.perSecond(noon.Add(100_000*time.Second), 100_000, time.Hour); math.Abs(got-1) > 0.001 {
		t.Errorf("%g a second", got)
	}
}

// june is the month of June.
func june(time.Time) (int64, time.Time) {
	return time.Date(2026, 6, 1, 0, 0, 0, 0, time.UTC).Unix(), time.Date(2026, 7, 1, 0, 0, 0, 0, time.UTC)
}

// A process that takes a period over knows how fast it was used on the whole. What an
// operator says was used at some time, and changes no pace.
func TestForecastAfterRestart(t *testing.T) {
	begun, _ := june(noon)
	l := New(Params{Limit: 30_000, Rule: june}, "b", quota.PeriodRecord{Number: begun, Reserved: 19_000}, 7)
	l.Open()
	// 2,000 a day
	if s := l.Status(noon); s.Used != 19_000 || s.Forecast != time.Date(2026, 6, 16, 0, 0, 0, 0, time.UTC) {
		t.Errorf("%+v", s)
	}
	l.SetUsed(noon, 28_000)
	if s := l.Status(noon); s.Used != 28_000 || s.Foreign != 9_000 || s.Forecast != noon.Add(24*time.Hour) || l.Saved() {
		t.Errorf("%+v", s)
	}
	r, seq, ok := l.Write(noon)
	if !ok || r.Foreign != 9_000 || seq != 7 {
		t.Errorf("writes %v %+v at %d", ok, r, seq)
	}
	l.Stored(noon, r, 8)
	if !l.Saved() {
		t.Error("it is not known to be saved")
	}
	l.SetUsed(noon, 100)
	if s := l.Status(noon); s.Used != 100 || s.Forecast != time.Date(2026, 6, 25, 10, 48, 0, 0, time.UTC) {
		t.Errorf("%+v", s)
	}
}

// A node says when it knows of a correction, and has nothing then that is not there.
func TestNodesHearOfCorrections(t *testing.T) {
	l := New(Params{Limit: 1_000_000_000, Rule: june}, "a", quota.PeriodRecord{}, 0)
	l.Open()
	number, _ := june(noon)
	report := quota.PeriodReport{Series: 1, Number: number}
	l.Report(noon, "n", 1, true, report)
	l.SetUsed(noon, 1_000_000_000)
	if l.Informed("n") || !l.Informed("nobody") {
		t.Error("a node knows what it was not told")
	}
	a, ok := l.Report(noon, "n", 1, true, report)
	if !ok || a.Foreign != 1_000_000_000 || a.Rest != 0 || a.Keep != 0 {
		t.Errorf("%v %+v", ok, a)
	}
	report.Foreign = a.Foreign
	if l.Report(noon, "n", 1, true, report); !l.Informed("n") {
		t.Error("it does not know that the node knows")
	}
}

// What a request has cost beyond what there was is used, too, before and after it is paid.
func TestDebtIsUsed(t *testing.T) {
	l := New(Params{Limit: 1000 * unit, Rule: june}, "a", quota.PeriodRecord{}, 0)
	l.Open()
	number, _ := june(noon)
	owed := quota.PeriodReport{Series: 1, Number: number, Owed: 30 * unit}
	used := func(want int64) {
		t.Helper()
		if s := l.Status(noon); s.Used != want*unit {
			t.Errorf("used %d, want %d", s.Used/unit, want)
		}
	}
	l.Report(noon, "n", 1, true, owed)
	used(30)
	r, _, ok := l.Write(noon)
	if !ok {
		t.Fatal("nothing is reserved for it")
	}
	l.Stored(noon, r, 1)
	used(30)
	l.Report(noon, "n", 1, true, quota.PeriodReport{Series: 1, Number: number, Received: 30 * unit})
	used(30)
	l.Forget("n")
	used(30)
}
