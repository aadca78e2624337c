package period

import (
	"testing"
	"time"

	"apiproxy.internal/shared/quota"
)

// The other writer has inherited the free units, and hands them out too.
func TestAnotherWritersRecordTakesTheFreeUnits(t *testing.T) {
	b := newBench(t)
	b.spend(10)
	if b.l.Status(b.now).Free == 0 {
		t.Fatal("nothing is free")
	}
	theirs := b.record
	theirs.Writer = "rival"
	b.l.Stored(b.now, theirs, b.seq+1)
	if free := b.l.Status(b.now).Free; free != 0 {
		t.Errorf("%d units are still free", free)
	}
}

func TestALedgerFollowsAnotherWritersRecord(t *testing.T) {
	for name, later := range map[string]time.Duration{"the same day": 0, "the next day": 24 * time.Hour} {
		b := newBench(t)
		b.spend(10)
		theirs := quota.PeriodRecord{Writer: "rival", Reserved: 50 * unit, Foreign: 7 * unit, Unsettled: 5 * unit}
		theirs.Number, theirs.End = day(b.now.Add(later))
		b.l.Stored(b.now, theirs, b.seq+1)
		s := b.l.Status(b.now)
		if s.Number != theirs.Number || s.Used+s.Unspent != 52*unit || s.Unaccounted != 5*unit || s.Foreign != 7*unit {
			t.Errorf("%s: %+v", name, s)
		}
	}
}

func TestUnitsThatAreFreedDuringAWriteStayFree(t *testing.T) {
	number, end := minutes(minute)
	l := ledger(quota.PeriodRecord{Number: number, End: end, Reserved: 50 * unit, Unsettled: 5 * unit})
	l.Report(minute, "n", 1, true, quota.PeriodReport{Series: 1, Number: number})
	r, seq, _ := l.Write(minute)
	l.SetUsed(minute, 45*unit)
	l.Stored(minute, r, seq+1)
	if s := l.Status(minute); s.Used != 45*unit {
		t.Errorf("%+v", s)
	}
}

// Every kind of state has a value when the period ends.
func TestNothingOutlivesTheBoundary(t *testing.T) {
	m, a, b := promisedModel(t)
	l := m.leaders[0]
	m.request(b, 10*unit)
	m.restart(b, true)
	m.settle(0, b)
	m.reserveFromStandby(a, 8)
	m.settle(0, a, b)
	l.SetUsed(m.now, 100*unit)
	m.settle(0, a, b)
	m.restart(b, true)
	m.settle(0, a, b)
	if s := l.Status(m.now); s.Unaccounted == 0 || s.Foreign == 0 {
		t.Fatalf("before the boundary: %+v", s)
	}
	m.pass(l.period.End.Sub(m.now))
	m.settle(0, a, b)
	m.want(t, 0, 0, 0, 0)
	m.settle(0, b)
	m.spendAll(t, 0, b, a)
}
