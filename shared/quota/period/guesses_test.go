package period

import (
	"testing"
	"time"

	"apiproxy.internal/shared/quota"
)

func (b *bench) fail(units int64) {
	b.spend(units)
	b.send(quota.PeriodReport{Failed: units * unit})
}

// count serves one request, whose response states the limit and a count.
func (b *bench) count(used int64) {
	b.spend(1)
	b.report(&quota.PeriodCount{Used: used * unit, Cost: unit, HasLimit: true})
}

// Each row begins with 20 successful requests and 4 failed ones.
func TestWhatACountTakesBack(t *testing.T) {
	const enough = late + 2*time.Second
	for name, row := range map[string]struct {
		first func(b *bench)
		wait  time.Duration
		then  func(b *bench)
		want  int64
	}{
		"free failures":        {wait: enough, then: func(b *bench) { b.count(21) }, want: 21},
		"half were billed":     {wait: enough, then: func(b *bench) { b.count(23) }, want: 23},
		"never a success":      {wait: enough, then: func(b *bench) { b.count(0) }, want: 25},
		"too early":            {wait: late - time.Second, then: func(b *bench) { b.count(21) }, want: 25},
		"a new failure stays":  {wait: enough, then: func(b *bench) { b.fail(2); b.count(21) }, want: 23},
		"a new leader":         {first: func(b *bench) { b.after(noteEvery); b.restart() }, wait: enough, then: func(b *bench) { b.count(21) }, want: 21},
		"an operator's figure": {first: func(b *bench) { b.l.SetUsed(b.now, 24*unit) }, wait: enough, then: func(b *bench) { b.count(21) }, want: 25},
		"the next day": {
			first: func(b *bench) { b.now = b.now.Add(24 * time.Hour); b.after(time.Second); b.spend(9) },
			wait:  enough, then: func(b *bench) { b.count(0) }, want: 10,
		},
		"a usage probe": {wait: enough, then: func(b *bench) { b.report(&quota.PeriodCount{Used: 20 * unit, Probe: true}) }, want: 24},
		"no limit":      {wait: enough, then: func(b *bench) { b.told(20, 0, 0) }, want: 24},
		"a request in flight": {wait: enough, want: 22, then: func(b *bench) {
			b.spend(2)
			b.send(quota.PeriodReport{InFlight: 2 * unit, Count: &quota.PeriodCount{Used: 20 * unit, HasLimit: true}})
		}},
		"billed, by a provider that was seen to count late": {
			first: func(b *bench) { b.count(10); b.after(noteEvery); b.spend(1); b.restart() },
			wait:  enough, then: func(b *bench) { b.spend(3); b.count(26) }, want: 30,
		},
		"billed, by one that shows it only now": {wait: enough, then: func(b *bench) { b.count(24); b.count(24) }, want: 26},
	} {
		b := newBench(t)
		b.spend(20)
		b.fail(4)
		if row.first != nil {
			row.first(b)
		}
		b.after(row.wait)
		row.then(b)
		if s := b.l.Status(b.now); s.Used != row.want*unit || s.Foreign < 0 {
			t.Errorf("%s: want %d used: %+v", name, row.want, s)
		}
		if !b.spend(1000-row.want) || b.spend(1) {
			t.Errorf("%s: not exactly the rest is served", name)
		}
	}
}

func TestACountFreesOnlyStockThatNobodyCanSpend(t *testing.T) {
	newLeader := func(m *model, b *part) {
		m.nodes = []*part{b}
		m.lead(0)
		m.settle(1, b)
		m.leaders[1].Dead(m.now, "a")
		m.settle(1, b)
	}
	for name, row := range map[string]struct {
		fault func(m *model, a, b *part)
		freed bool
	}{
		"dead":                          {func(m *model, _, _ *part) { m.leaders[0].Dead(m.now, "a") }, true},
		"restarted":                     {func(m *model, a, _ *part) { m.restart(a, true); m.exchange(0, a) }, true},
		"silent":                        {func(m *model, _, _ *part) { m.pass(2 * stalled) }, false},
		"dead, perhaps by a clean stop": {func(m *model, _, b *part) { m.settle(0, b); m.leaders[0].Dead(m.now, "a") }, false},
		"dead before a new leader":      {func(m *model, _, b *part) { newLeader(m, b) }, false},
		"and restarted later":           {func(m *model, a, b *part) { newLeader(m, b); m.restart(a, true); m.settle(1, a, b) }, true},
	} {
		a, b := &part{id: "a"}, &part{id: "b"}
		m := &model{now: minute, params: Params{Limit: 10_000 * unit, Rule: hours}, spent: map[int64]int64{}, nodes: []*part{a, b}}
		m.lead(0)
		m.settle(0, a, b)
		row.fault(m, a, b)
		leader := len(m.leaders) - 1
		for range 6 {
			m.settle(leader, b)
		}
		l := m.leaders[leader]
		before := l.recovery.Unsettled()
		l.tell(m.now, l.accounts["b"], quota.PeriodCount{HasLimit: true})
		m.settle(leader, b)
		if after := l.recovery.Unsettled(); before == 0 || (after == 0) != row.freed {
			t.Errorf("%s: %d were unsettled, and %d are", name, before, after)
		}
	}
}

func TestACountSettlesFailuresUnderAFormerName(t *testing.T) {
	const former, current = "window/p/a/month", "window/p/b/month"
	s := newShelf()
	s.Configure(s.now, layout(t, "p/a=X"))
	s.spend(former, 10)
	report := quota.PeriodReport{Series: 2, Number: s.Ledger(former).period.Number, Idle: true, Failed: 4 * unit}
	s.Ledger(former).Report(s.now, "n", 2, true, report)
	s.Configure(s.now, layout(t, "p/b=X"))
	s.now = s.now.Add(time.Minute)
	report.Failed, report.Count = 0, &quota.PeriodCount{Used: 6 * unit, HasLimit: true}
	s.Ledger(current).Report(s.now, "n", 2, true, report)
	if got := s.Ledger(current).Status(s.now); got.Used != 6*unit || got.Foreign != 0 {
		t.Errorf("%+v", got)
	}
}

func TestLaterUseIsNeverUnaccounted(t *testing.T) {
	b := newBench(t)
	b.spend(12)
	b.l.recovery.AddUnsettled(100 * unit)
	b.report(nil)
	b.spend(9)
	if s := b.l.Status(b.now); s.Used/unit != 9 || s.Unaccounted/unit != 12 {
		t.Errorf("%d are used and %d unaccounted", s.Used, s.Unaccounted)
	}
}

// Units that looked spent 10 s ago may have reached the provider only since.
func TestALateCountFreesNoBilledFailure(t *testing.T) {
	const former, current = "window/p/a/month", "window/p/b/month"
	s := newShelf()
	s.Configure(s.now, layout(t, "p/a=X"))
	s.spend(former, 20)
	report := quota.PeriodReport{Series: 2, Number: s.Ledger(former).period.Number, Idle: true}
	send := func(name string, failed, inFlight int64, count *quota.PeriodCount) {
		report.Failed, report.InFlight, report.Count = failed*unit, inFlight*unit, count
		s.Ledger(name).Report(s.now, "n", 2, true, report)
	}
	send(former, 4, 6, nil)
	s.Configure(s.now, layout(t, "p/b=X"))
	s.now = s.now.Add(time.Second)
	send(current, 0, 0, nil)
	s.now = s.now.Add(late + time.Second)
	send(former, 0, 0, nil)
	send(current, 0, 0, &quota.PeriodCount{Used: 14 * unit, HasLimit: true})
	if got := s.Ledger(current).Status(s.now); got.Used != 20*unit {
		t.Errorf("requests had waited under a former name: %+v", got)
	}
}

func TestTheStockOfASilentNodeIsNotCertainlySpent(t *testing.T) {
	a, b := &part{id: "a"}, &part{id: "b"}
	m := &model{now: minute, params: Params{Limit: 10_000 * unit, Rule: hours}, spent: map[int64]int64{}, nodes: []*part{a, b}}
	m.lead(0)
	m.settle(0, a, b)
	l := m.leaders[0]
	l.lose(l.accounts["a"])
	l.remember(m.now.Add(late))
	if got := l.marks[0]; got.spent < unit || got.certain >= unit {
		t.Errorf("no request was sent: %+v", got)
	}
}
