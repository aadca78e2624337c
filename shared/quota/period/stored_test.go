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
	if a.share.counted != 0 {
		t.Errorf("the node is told that it has drawn %d in the new period", a.share.counted)
	}
	m.settle(0, b)
	m.reserveFromStandby(a, 4)
	m.settle(0, a, b)
	if s := l.Status(m.now); s.Used == 0 || s.Used != m.spent[a.number] || s.Unaccounted != 0 {
		t.Errorf("%d were spent from a standby share: %+v", m.spent[a.number], s)
	}
}

func TestTheNextPeriodBeginsWithAnEmptyRecord(t *testing.T) {
	b := newBench(t)
	b.spend(10)
	b.told(400, 0, 0)
	b.after(noteEvery)
	b.told(400, 0, 0)
	b.told(900, 0, 0) // It has to wait for its turn.
	b.now = b.now.Add(24 * time.Hour)
	b.l.Tick(b.now)
	if !b.l.Saved() || b.l.accounts["n"].isListed() {
		t.Error("the ledger relies on the record of the day before")
	}
	b.after(time.Second)
	b.want("a count of the day before", 0, 0)
}

// The node's last report is lost, and its next process has the units from the disk.
func TestACleanRestartLeavesNothingUnaccounted(t *testing.T) {
	m, a := largeModel(t)
	l := m.leaders[0]
	r := a.say(m.now, false)
	r.Earlier, r.Received, r.Returned = r.Received-r.Returned, 0, 0
	r.Level -= unit
	l.Report(m.now, "a", a.incarnation+1, true, r)
	m.want(t, 0, 6, 0, 0)
}

func TestARivalsBalancesAreReconciledAgain(t *testing.T) {
	b := newBench(t)
	b.spend(10)
	theirs := b.record
	theirs.Writer = "rival"
	b.seq++
	b.l.Stored(b.now, theirs, b.seq)
	number, granted := b.l.period.Number, b.l.accounts["n"].granted
	report := quota.PeriodReport{Series: 1, Number: number, Received: granted, Returned: granted - 5*unit}
	b.l.Report(b.now, "n", 1, true, report)
	if b.l.Status(b.now).Free != 0 || !b.l.recovery.IsWaiting() {
		t.Error("a report from before the rival's record is believed")
	}
	report.Total, report.Returned = theirs.Reserved, granted-b.spent
	b.l.Report(b.now, "n", 1, true, report)
	if b.l.recovery.IsWaiting() {
		t.Error("the node is still awaited")
	}
}

func TestOutdatedRecordsLeaveNothingToRecover(t *testing.T) {
	number, end := minutes(minute)
	found := quota.PeriodRecord{Number: number, End: end, Reserved: 50 * unit, Balances: &quota.Balances{Free: 5 * unit}}
	l := ledger(found)
	l.Repair(minute, quota.PeriodReport{Series: 1, Number: number, Total: 60 * unit})
	if s := l.Status(minute); s.Used != 60*unit || s.Unspent != 0 {
		t.Errorf("after a restore: %+v", s)
	}

	found.Balances, found.Held = nil, &map[string]int64{"n": 3 * unit}
	l = ledger(found)
	found.Writer, found.Held = "rival", nil
	l.Stored(minute, found, 2)
	l.ClearUnaccounted()
	if s := l.Status(minute); s.Free != 0 {
		t.Errorf("after a rival has heard the node: %+v", s)
	}
}
