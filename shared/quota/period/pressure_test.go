package period

import (
	"encoding/json"
	"testing"
	"time"

	"apiproxy.internal/shared/quota"
)

var pacedDay = Params{Limit: 2000 * unit, Rule: utcDay, Paced: true}

// afterBurst returns a ledger at noon whose spending is behind the day, but was just much too fast.
func afterBurst(t *testing.T) *Ledger {
	t.Helper()
	l := New(pacedDay, "a", quota.PeriodRecord{}, 0)
	l.Status(noon.Add(-time.Second))
	l.period.Foreign = 400 * unit
	if got := l.Status(noon).Pressure; got != quota.FullPressure {
		t.Fatalf("pressure %d after the burst", got)
	}
	return l
}

// successor returns the ledger of the next process. change edits the record in the store.
func successor(t *testing.T, l *Ledger, change func(*quota.PeriodRecord)) *Ledger {
	t.Helper()
	stored, err := json.Marshal(l.period.record())
	if err != nil {
		t.Fatal(err)
	}
	var found quota.PeriodRecord
	err = json.Unmarshal(stored, &found)
	if err != nil {
		t.Fatal(err)
	}
	change(&found)
	next := New(Params{}, "b", found, 1)
	next.Configure(pacedDay)
	return next
}

func TestNextProcessContinuesThePressure(t *testing.T) {
	for _, later := range []time.Duration{time.Second, 90 * time.Minute, 6 * time.Hour, 13 * time.Hour} {
		l, now := afterBurst(t), noon.Add(later)
		next := successor(t, l, func(*quota.PeriodRecord) {})
		if got, want := next.Status(now).Pressure, l.Status(now).Pressure; got != want {
			t.Errorf("%s later: pressure %d, want %d", later, got, want)
		}
	}
}

func TestRecordWithoutPacingStateIsJudgedByItsTotal(t *testing.T) {
	for used, want := range map[int64]quota.Pressure{400: 0, 1200: quota.FullPressure} {
		next := successor(t, afterBurst(t), func(r *quota.PeriodRecord) { r.Pacing, r.Foreign = quota.PacingState{}, used*unit })
		if got := next.Status(noon).Pressure; got != want {
			t.Errorf("%d used: pressure %d, want %d", used, got, want)
		}
	}
}

func TestNextProcessTakesNoCorrectionForTraffic(t *testing.T) {
	l := New(pacedDay, "a", quota.PeriodRecord{}, 0)
	l.Open()
	l.SetUsed(noon, 400*unit)
	r, _, _ := l.Write(noon)
	if got := New(pacedDay, "b", r, 1).Status(noon.Add(time.Second)); got.Used != 400*unit || got.Pressure != 0 {
		t.Errorf("%d used, pressure %d", got.Used, got.Pressure)
	}
}

func TestFallingPressureCausesNoWrite(t *testing.T) {
	l := afterBurst(t)
	l.Open()
	r, seq, ok := l.Write(noon)
	if !ok || r.Pacing.Excess == 0 {
		t.Fatalf("the write of the total has %+v", r.Pacing)
	}
	l.Stored(noon, r, seq+1)
	for now := noon; l.Status(now).Pressure > 0; now = now.Add(time.Minute) {
		if _, _, ok := l.Write(now); ok {
			t.Fatalf("a write at %s", now)
		}
	}
}

func TestHigherLimitEndsThePressure(t *testing.T) {
	l, larger := afterBurst(t), pacedDay
	larger.Limit *= 2
	l.Configure(larger)
	if got := l.Status(noon.Add(time.Second)).Pressure; got != 0 {
		t.Errorf("pressure %d", got)
	}
}

// The spending is far ahead of the day, but the rest suffices for the present traffic.
func TestSmallCorrectionDoesNotReviveABackfill(t *testing.T) {
	l := New(pacedDay, "a", quota.PeriodRecord{}, 0)
	l.SetUsed(noon, 1900*unit)
	l.Status(noon.Add(time.Second))
	now := noon.Add(6 * time.Hour)
	l.SetUsed(now, 1900*unit+unit/2)
	if got := l.Status(now).Pressure; got != 0 {
		t.Errorf("pressure %d", got)
	}
}

func TestLaterResetIsNoTraffic(t *testing.T) {
	l, evening := New(pacedDay, "a", quota.PeriodRecord{}, 0), noon.Add(11*time.Hour)
	l.Status(evening)
	l.renew(evening, 20*time.Hour)
	if got := l.Status(evening.Add(time.Second)); got.Pressure != 0 || got.End.Sub(evening) != 20*time.Hour {
		t.Errorf("pressure %d until %s", got.Pressure, got.End)
	}
}

// After the burst, requests that do not repeat cost 60 % of the affordable rate.
func TestQuotaIsHeldBackUnlessTheDemandFits(t *testing.T) {
	for name, c := range map[string]struct {
		saved   func(minutes int64) int64
		isPaced bool
	}{
		"pacing saves little":  {func(minutes int64) int64 { return 1 + minutes*unit/10 }, false},
		"pacing saves much":    {func(minutes int64) int64 { return 1 + minutes*5*unit }, true},
		"nothing is reported":  {func(int64) int64 { return 0 }, false},
		"an earlier large sum": {func(int64) int64 { return 1_000_000 * unit }, false},
	} {
		l := afterBurst(t)
		for minutes := range int64(5 * 60) {
			l.period.Foreign += (l.params.Limit - l.period.Foreign) * 6 / 10 / (12*60 - minutes)
			now := noon.Add(time.Duration(minutes) * time.Minute)
			l.Report(now, "n", 1, true, quota.PeriodReport{Series: 1, Number: l.period.Number, Saved: c.saved(minutes)})
		}
		if got := l.pressure; (got > quota.FullPressure/2) != c.isPaced {
			t.Errorf("%s: pressure %d five hours later", name, got)
		}
	}
}
