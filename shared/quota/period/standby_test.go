package period

import (
	"testing"
	"time"

	"apiproxy.internal/shared/quota"
)

const standbyLimit = 160 * unit

// promisedModel has one leader, and two nodes with 75 units each of a minute of 160: 3 in
// stock, and 72 promised.
func promisedModel(t *testing.T) (m *model, a, b *part) {
	t.Helper()
	a, b = &part{id: "a", share: share{fileID: "1"}}, &part{id: "b", share: share{fileID: "1"}}
	m = &model{
		now: time.Unix(1_800_000_000, 0), nodes: []*part{a, b}, spent: map[int64]int64{},
		params: Params{Limit: standbyLimit, Standby: standbyLimit, Hold: int64(10 * time.Minute), Rule: minutes},
	}
	m.lead(0)
	m.settle(0, a, b)
	if want := (quota.Promise{Ceiling: 72 * unit, Next: 75 * unit, Hold: m.params.Hold}); a.share.terms.Promise != want || a.level != 3*unit {
		t.Fatalf("promised %+v", a.share.terms)
	}
	return m, a, b
}

// exchange is one report of a node, and all responses to it.
func (m *model) exchange(leader int, n *part) {
	m.report(n, leader)
	m.news(leader)
	for _, a := range n.answers {
		n.hear(m.now, a)
	}
	n.answers = nil
	m.spend(n)
}

// settle is three seconds between a leader and some nodes.
func (m *model) settle(leader int, nodes ...*part) {
	for range 12 {
		m.pass(renewEvery)
		for _, n := range nodes {
			m.exchange(leader, n)
		}
		m.store(m.leaders[leader], true, true)
	}
}

// spendAll has one node ask a leader for everything, and another reserve its whole standby share.
func (m *model) spendAll(t *testing.T, leader int, led, cut *part) {
	t.Helper()
	for range standbyLimit / (5 * unit) {
		m.request(led, 5*unit)
	}
	m.settle(leader, led)
	m.reserveFromStandby(cut, 16)
	m.request(cut, cut.level)
	if spent := m.spent[led.number]; spent > standbyLimit || spent <= standbyLimit-5*unit {
		t.Errorf("%d of %d were spent", spent, standbyLimit)
	}
}

func TestSilentNodeKeepsItsPromise(t *testing.T) {
	for name, fault := range map[string]func(m *model) (leader int){
		"the same leader": func(*model) int { return 0 },
		"a boundary":      func(m *model) int { m.pass(5 * time.Minute); return 0 },
		"a new leader":    func(m *model) int { m.lead(0); return 1 },
		"a lost store": func(m *model) int {
			m.record, m.seq = quota.PeriodRecord{}, 0
			m.lead(0)
			return 1
		},
		"a death proven too late": func(m *model) int {
			m.pass(time.Second)
			m.leaders[0].Dead(m.now, "a")
			return 0
		},
	} {
		t.Run(name, func(t *testing.T) {
			m, a, b := promisedModel(t)
			m.spendAll(t, fault(m), b, a)
		})
	}
}

// The old leader has a confirmation of a smaller promise when the node turns to the new one.
func TestDeposedLeaderCannotLowerAPromise(t *testing.T) {
	for _, written := range []bool{false, true} { // by the new leader, before the old one writes
		m, a, b := promisedModel(t)
		m.request(b, 150*unit)
		for range 3 {
			m.pass(renewEvery)
			m.exchange(0, b)
			m.exchange(0, a)
		}
		if a.share.terms.Ceiling > 5*unit {
			t.Fatalf("not recalled: %+v", a.share.terms)
		}
		b.waits = nil
		m.lead(0)
		b.answers = nil
		for range 4 {
			m.pass(renewEvery)
			m.exchange(1, a)
			if written {
				m.store(m.leaders[1], true, true)
			}
		}
		m.store(m.leaders[0], true, true)
		m.spendAll(t, 0, b, a)
	}
}

// A node on standby gives a coming period the number that a leader gives it, whenever that one starts.
func TestNumbersOfComingPeriods(t *testing.T) {
	for _, resetIn := range []time.Duration{0, 65 * time.Second} {
		for _, outage := range []time.Duration{70 * time.Second, 117 * time.Second, 5 * time.Minute} {
			m, a, _ := promisedModel(t)
			m.leaders[0].renew(m.now, resetIn)
			m.settle(0, a)
			m.pass(outage)
			m.reserveFromStandby(a, 1)
			if l := New(m.params, "late", m.record, m.seq); l.Status(m.now).Number != a.number || a.share.reserved == 0 {
				t.Errorf("reset in %v, after %v: the node is in period %d, the leader in %d", resetIn, outage, a.number, l.period.Number)
			}
		}
	}
}

func TestPromiseUnderAFormerName(t *testing.T) {
	s, before, after := newShelf(), layout(t, "p/a=X"), layout(t, "p/b=X")
	s.Configure(s.now, before)
	report := quota.PeriodReport{Series: 1, Standby: &quota.PromiseReport{Holder: "1"}}
	for range 3 {
		a, _ := s.Ledger(before.Windows()[0].Name).Report(s.now, "cut off", 1, true, report)
		report.Number = a.Number
		if a.Standby != nil {
			report.Standby.Stamp = a.Standby.Stamp
		}
		s.write(-1)
	}
	s.Configure(s.now, after)
	if name := after.Windows()[0].Name; !s.spend(name, 875-stockRequests) || s.spend(name, 1) {
		t.Errorf("want the units served that are neither promised nor in stock, and no more: %+v", s.Ledger(name).Status(s.now))
	}
}

// An operator's figure includes what a vanished node may have reserved, so that is not added later.
func TestCorrectionEndsExpiredPromises(t *testing.T) {
	m, a, b := promisedModel(t)
	m.params.Rule = func(time.Time) (int64, time.Time) { return a.number, time.Unix(a.number+86_400, 0) }
	l := m.leaders[0]
	l.Configure(m.params)
	m.settle(0, a, b)
	m.pass(11 * time.Minute)
	m.settle(0, b)
	l.SetUsed(m.now, 10*unit)
	l.Expect(func(node string) bool { return node == "b" })
	m.settle(0, b)
	if s := l.Status(m.now); s.Used != 10*unit || s.Standby != b.share.terms.Ceiling {
		t.Errorf("%+v", s)
	}
}
