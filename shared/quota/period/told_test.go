package period

import (
	"testing"
	"time"

	"apiproxy.internal/shared/quota"
)

// day is a calendar of days.
func day(now time.Time) (int64, time.Time) {
	begin := now.Truncate(24 * time.Hour)
	return begin.Unix(), begin.Add(24 * time.Hour)
}

// bench is a ledger of 1,000 units a day with one node, which spends and is told what the
// provider has counted.
type bench struct {
	t   *testing.T
	now time.Time
	l   *Ledger
	seq uint64

	record quota.PeriodRecord // in the store

	number         int64 // of the period that the node's sums are about
	spent, earlier int64 // under this ledger, and under those before it
}

func newBench(t *testing.T) *bench {
	b := &bench{t: t, now: time.Date(2026, 3, 1, 10, 0, 0, 0, time.UTC)}
	b.l = New(Params{Limit: 1000 * unit, Rule: day}, "a", quota.PeriodRecord{}, 0)
	b.l.Open()
	b.report(nil)
	return b
}

// restart begins another ledger with what the store has.
func (b *bench) restart() {
	b.spent, b.earlier = 0, b.earlier+b.spent
	b.l = New(b.l.params, b.record.Writer+"a", b.record, b.seq)
	b.l.Open()
	b.report(nil)
}

// report returns all that the node was given and has not spent.
func (b *bench) report(c *quota.PeriodCount, waits ...int64) {
	b.send(quota.PeriodReport{Count: c, Waits: waits})
}

func (b *bench) send(r quota.PeriodReport) {
	if b.number != b.l.period.Number {
		b.number, b.spent, b.earlier = b.l.period.Number, 0, 0
	}
	r.Series, r.Number, r.Earlier = 1, b.number, b.earlier
	if a := b.l.accounts["n"]; a != nil {
		r.Received, r.Returned = a.granted, a.granted-b.spent
	}
	b.l.Report(b.now, "n", 1, true, r)
	for {
		record, _, ok := b.l.Write(b.now)
		if !ok {
			return
		}
		b.seq, b.record = b.seq+1, record
		b.l.Stored(b.now, record, b.seq)
	}
}

// spend reports whether a request of that cost is served.
func (b *bench) spend(units int64) (served bool) {
	b.report(nil, units*unit)
	served = b.l.accounts["n"].has >= units*unit
	if served {
		b.spent += units * unit
	}
	b.report(nil)
	return served
}

func (b *bench) after(d time.Duration) {
	for end := b.now.Add(d); b.now.Before(end); {
		b.now = b.now.Add(min(time.Second, end.Sub(b.now)))
		b.report(nil)
	}
}

func (b *bench) told(used, cost int64, left time.Duration) {
	b.report(&quota.PeriodCount{Used: used * unit, Cost: cost * unit, Sent: int64(50 * time.Millisecond), Left: int64(left)})
}

func (b *bench) want(when string, used, foreign int64) {
	b.t.Helper()
	if s := b.l.Status(b.now); s.Used != used*unit || s.Foreign != foreign*unit {
		b.t.Errorf("%s: used %d, foreign %d; want %d, %d", when, s.Used/unit, s.Foreign/unit, used, foreign)
	}
}

func TestTold(t *testing.T) {
	b := newBench(t)
	b.spend(100)
	b.want("spent", 100, 0)
	b.told(130, 10, 0)
	b.want("more is counted than we have spent", 130, 30)
	b.after(time.Second)
	b.told(90, 10, 0)
	b.want("less, which may be old", 130, 30)
	b.spend(50)
	b.after(late + 2*time.Second)
	b.told(160, 10, 0)
	b.want("less, and nothing else was spent for a while", 170, 20) // its own cost may not be counted yet
	b.after(time.Second)
	b.told(100, 10, 0)
	b.want("the provider counts less than we do", 150, 0)
	b.after(time.Second)
	b.spend(30)
	b.told(100, 10, 0)
	b.want("less, just after a request", 180, 0)
	b.now = b.now.Add(15 * time.Hour)
	b.report(nil)
	b.want("the next day", 0, 0)
	b.told(990, 10, 0)
	b.want("of the day before, by the provider's clock", 0, 0)
}

// What the last answers of a rush tell is taken in, too: after them there may be no more.
func TestToldAtOnce(t *testing.T) {
	b := newBench(t)
	b.spend(100)
	b.told(400, 10, 0)
	b.told(1000, 10, 0)
	b.told(990, 10, 0)
	b.after(time.Second)
	b.want("nothing is left", 1000, 900)
}

// What several nodes have spent by the time of an answer is known a moment later.
func TestToldWithOthers(t *testing.T) {
	b := newBench(t)
	b.l.Report(b.now, "other", 1, true, quota.PeriodReport{Series: 1, Number: b.l.period.Number})
	b.told(130, 10, 0)
	b.want("the other node may have spent that", 0, 0)
	b.now = b.now.Add(settled)
	b.l.Report(b.now, "other", 1, true, quota.PeriodReport{Series: 1, Number: b.l.period.Number})
	b.want("it has not", 130, 130)
}

// The provider knows when its window ends. But nobody's word refills it again and again, or
// never.
func TestToldBoundary(t *testing.T) {
	end := func(b *bench) time.Duration { return b.l.Status(b.now).End.Sub(b.now) }
	b := newBench(t)
	b.told(500, 0, 14*time.Hour+time.Second)
	if end(b) != 14*time.Hour {
		t.Errorf("moved by a second: %v", end(b))
	}
	b.told(500, 0, time.Hour)
	if end(b) != time.Hour {
		t.Errorf("an hour is told, and it takes %v", end(b))
	}
	b.after(2 * time.Second)
	b.restart()
	if end(b) != time.Hour-2*time.Second {
		t.Errorf("to the next leader it takes %v", end(b))
	}
	b.spend(100)
	b.now = b.now.Add(time.Hour)
	b.report(nil)
	b.want("the boundary", 0, 0)
	b.after(time.Second)
	b.restart()
	if end(b) != 24*time.Hour-3*time.Second {
		t.Errorf("the next period takes %v", end(b))
	}
	b.told(0, 0, time.Minute)
	if end(b) != 24*time.Hour-3*time.Second {
		t.Errorf("a day of a minute: %v", end(b))
	}
	for range 30 {
		b.told(0, 0, 24*time.Hour)
		b.now = b.now.Add(time.Hour)
	}
	if left := end(b); left > 24*time.Hour || !b.l.period.Begun.After(b.now.Add(-24*time.Hour)) {
		t.Errorf("a window that always ends in a day has not ended, and takes %v", left)
	}
}

func TestProviderResetsJustBeforeUs(t *testing.T) {
	l := ledger(quota.PeriodRecord{Number: minute.Unix(), End: minute.Add(time.Minute), Reserved: 900_000})
	count := &quota.PeriodCount{Used: unit, Left: int64(time.Minute)}
	l.Report(minute.Add(59*time.Second), "a", 1, true, quota.PeriodReport{Series: 1, Number: minute.Unix(), Count: count})
	if s := l.Status(minute.Add(61 * time.Second)); s.Used != 0 {
		t.Errorf("the period was not reset: %+v", s)
	}
}

// The bench begins at 10:00, and the count arrives a second after the restart.
func TestCountAfterARestartInALaterPeriod(t *testing.T) {
	for _, c := range []struct {
		name     string
		downtime time.Duration
		foreign  int64
	}{
		{"the next morning", 23 * time.Hour, 400},
		{"days later", 95 * time.Hour, 400},
		{"at the next boundary", 14*time.Hour + 2*time.Second, 0},
		{"at a later boundary", 62*time.Hour + 2*time.Second, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			b := newBench(t)
			b.spend(10)
			b.now = b.now.Add(c.downtime)
			b.restart()
			b.after(time.Second)
			b.told(400, 0, 0)
			if got := b.l.Status(b.now).Foreign; got != c.foreign*unit {
				t.Errorf("others have used %d, want %d", got/unit, c.foreign)
			}
		})
	}
}
