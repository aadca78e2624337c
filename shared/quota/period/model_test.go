package period

import (
	"flag"
	"maps"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"apiproxy.internal/shared/quota"
)

// minutes is a calendar of periods of a minute.
func minutes(now time.Time) (int64, time.Time) {
	begin := now.Truncate(time.Minute)
	return begin.Unix(), begin.Add(time.Minute)
}

// model is a store, the leaders that there were, which may still believe that they lead,
// and nodes. Anything may be lost, late or twice.
type model struct {
	now      time.Time
	params   Params
	highest  int64 // limit so far
	record   quota.PeriodRecord
	seq      uint64
	leaders  []*office
	nodes    []*part
	spent    map[int64]int64 // by period
	drawn    int64           // on standby
	released int64           // the most unsettled units that a leader has given to requests again
}

// office is a leader with the write that it has begun.
type office struct {
	*Ledger
	dead  bool
	began time.Time
	skew  time.Duration // of its time of day
	write *quota.PeriodRecord
	at    uint64 // the sequence that it replaces
}

// part is a node as package lease is one, in short.
type part struct {
	id          string
	incarnation uint64
	epoch       int // index of the leader that it obeys, from 1
	answer      quota.PeriodAnswer
	number      int64
	level       int64
	paid        int64
	received    int64
	returned    int64
	earlier     int64
	estimates   int64
	total       int64
	spare       int64
	waits       []int64
	answers     []heard // on their way
	share       share
}

type heard struct {
	epoch int
	asked time.Time // no earlier than the report
	quota.PeriodAnswer
}

func newModel(t *rapid.T) *model {
	p := Params{
		Limit: rapid.SampledFrom([]int64{0, 1, 7_000, 5_000_000, 30e9, quota.MaxTotal}).Draw(t, "limit"),
		Usual: rapid.SampledFrom([]int64{0, 1, 26_000, 250_000}).Draw(t, "usual"),
		Rule:  minutes,
	}
	p.Standby = p.Limit / rapid.SampledFrom([]int64{1, 1, 4}).Draw(t, "part on standby")
	p.Hold = int64(rapid.SampledFrom([]time.Duration{3 * time.Second, 70 * time.Second, 10 * time.Minute}).Draw(t, "hold"))
	p.Estimated = rapid.Bool().Draw(t, "estimated")
	m := &model{now: time.Unix(1_700_000_000, 0), params: p, highest: p.Limit, spent: map[int64]int64{}}
	for _, id := range []string{"a", "b", "c"} {
		m.nodes = append(m.nodes, &part{id: id, share: share{fileID: "first"}})
	}
	if rapid.Bool().Draw(t, "one takes no promises") {
		m.nodes[2].share.fileID = ""
	}
	return m
}

// lead begins a leader, which hears all nodes before it gives anything.
func (m *model) lead(skew time.Duration) {
	l := &office{Ledger: New(m.params, string(rune('A'+len(m.leaders))), m.record, m.seq), skew: skew, began: m.now}
	m.leaders = append(m.leaders, l)
	for _, n := range m.nodes {
		m.report(n, len(m.leaders)-1)
	}
	l.Open()
}

func (l *office) time(m *model) time.Time { return m.now.Add(l.skew) }

// report lets a node say what it has to a leader, and sends the answer.
func (m *model) report(n *part, leader int) {
	l := m.leaders[leader]
	obeys := n.epoch == leader+1
	if a, ok := l.Report(l.time(m), n.id, n.incarnation, obeys, n.say(m.now, obeys)); ok {
		n.answers = append(n.answers, heard{leader + 1, m.now, a})
	}
}

// leave lets a node return all, and start again.
func (m *model) leave(n *part, leader int) {
	l := m.leaders[leader]
	obeys := n.epoch == leader+1
	n.answer.Keep, n.waits = 0, nil
	l.Leave(l.time(m), n.id, n.incarnation, obeys, n.say(m.now, obeys))
	m.restart(n, true)
}

func (n *part) say(now time.Time, obeys bool) quota.PeriodReport {
	if surplus := n.level - n.answer.Keep; surplus > 0 && obeys {
		n.level, n.returned = n.level-surplus, n.returned+surplus
	}
	return quota.PeriodReport{
		Number: n.number, Received: n.received, Returned: n.returned, Level: max(n.level, 0), Owed: max(-n.level, 0),
		Demand: n.answer.Usual, Waits: slices.Clone(n.waits), Total: n.total, Spare: n.spare, Foreign: n.answer.Foreign, Standby: n.share.say(now),
		Earlier: n.earlier, Series: n.incarnation + 1, Estimates: n.estimates,
	}
}

// news are what a leader tells without having been asked just now.
func (m *model) news(leader int) {
	l := m.leaders[leader]
	for _, id := range l.News() {
		for _, n := range m.nodes {
			if n.id != id {
				continue
			}
			if a, ok := l.Answer(l.time(m), n.id, n.incarnation); ok {
				n.answers = append(n.answers, heard{leader + 1, m.now, a})
			}
		}
	}
}

func (n *part) begin(number int64) {
	n.number, n.level, n.paid, n.received, n.returned, n.total, n.spare = number, 0, 0, 0, 0, 0, 0
	n.earlier = 0
	n.share.roll()
}

func (n *part) hear(now time.Time, a heard) {
	if a.epoch < n.epoch {
		return
	}
	if a.epoch > n.epoch {
		n.earlier += n.received - n.returned
		n.epoch, n.received, n.returned, n.share.stamp = a.epoch, 0, 0, 0
	}
	if a.Number < n.number {
		return
	}
	if a.Number > n.number {
		n.begin(a.Number)
	}
	n.share.hear(now, a)
	if n.answer = a.PeriodAnswer; a.Total > n.total || a.Total == n.total && a.Spare > n.spare {
		n.total, n.spare = a.Total, a.Spare
	}
	if add := a.Granted - n.received; add > 0 {
		n.received, n.level = a.Granted, n.level+add
	}
	n.waits = slices.DeleteFunc(n.waits, func(cost int64) bool { return cost > a.Rest+max(n.level, 0) })
}

func (m *model) request(n *part, cost int64) {
	n.waits = append(n.waits, cost)
	m.spend(n)
}

// spend serves those who wait, first come first.
func (m *model) spend(n *part) {
	n.waits = slices.DeleteFunc(n.waits, func(cost int64) bool {
		if cost > n.level {
			return false
		}
		n.level -= cost
		m.spent[n.number] += cost
		n.paid += cost
		return true
	})
}

// refund gives back a part of what the node has paid in this period.
func (m *model) refund(n *part, sixteenths int64) {
	back := n.paid / 16 * sixteenths
	n.paid, n.level = n.paid-back, n.level+back
	m.spent[n.number] -= back
}

// store lets a leader try the write that it has begun, and tells it what the store has,
// unless the answer is lost: then it asks later.
func (m *model) store(l *office, written, told bool) {
	if l.write == nil {
		r, seq, ok := l.Write(l.time(m))
		if !ok {
			return
		}
		l.write, l.at = &r, seq
	}
	if written && l.at == m.seq {
		m.record, m.seq = *l.write, m.seq+1
	}
	if told {
		l.write = nil
		l.Stored(l.time(m), m.record, m.seq)
	}
}

// goWell is a moment between one leader and some nodes, each of which gets a request.
func (m *model) goWell(t *rapid.T, leader int, nodes []*part, cost int64) {
	for _, n := range nodes {
		m.request(n, cost)
	}
	for range 3 {
		for _, n := range nodes {
			m.report(n, leader)
		}
		m.store(m.leaders[leader], true, true)
		m.news(leader)
		for _, n := range nodes {
			for _, a := range n.answers {
				n.hear(m.now, a)
			}
			n.answers = nil
			m.spend(n)
		}
	}
	m.check(t)
}

// sum is all that was spent.
func (m *model) sum() (all int64) {
	for _, spent := range m.spent {
		all += spent
	}
	return all
}

func (m *model) check(t *rapid.T) {
	for _, l := range m.leaders {
		m.released = max(m.released, l.unsettled()-l.withheldUnsettled())
	}
	for number, spent := range m.spent {
		if spent > m.highest+m.released {
			t.Fatalf("%d of %d were spent in period %d", spent, m.highest, number)
		}
	}
	for _, l := range m.leaders {
		if s := l.Status(l.time(m)); s.Free < 0 {
			t.Fatalf("a leader has handed out what it has not: %+v", s)
		}
	}
}

// Whatever becomes of messages, writes, leaders, nodes and clocks: no unit is spent twice.
// And where nodes do not forget, nor does it matter if the store is lost.
func TestNeverMoreThanTheLimit(t *testing.T) {
	fixSeed(t)
	drew := false
	rapid.Check(t, func(t *rapid.T) { drew = runModel(t).drawn > 0 || drew })
	if !drew {
		t.Error("no node drew from a standby share: the runs say nothing about them")
	}
}

// fixSeed is for a test that checks its own coverage, which a few random scenes can miss. A seed of
// the user's choice stays.
func fixSeed(t *testing.T) {
	seed := flag.Lookup("rapid.seed").Value
	if seed.String() != "0" {
		return
	}
	if err := seed.Set("1"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = seed.Set("0") })
}

func FuzzNeverMoreThanTheLimit(f *testing.F) { f.Fuzz(rapid.MakeFuzz(neverMore)) }

func neverMore(t *rapid.T) { runModel(t) }

func runModel(t *rapid.T) *model {
	m := newModel(t)
	stored := []quota.PeriodRecord{{}} // what the store had
	forgetful := rapid.Bool().Draw(t, "nodes restart, and the store lasts")
	m.lead(0)
	node := func(t *rapid.T) *part { return rapid.SampledFrom(m.nodes).Draw(t, "node") }
	leader := func(t *rapid.T) int {
		i := rapid.IntRange(0, len(m.leaders)-1).Draw(t, "leader")
		if m.leaders[i].dead {
			return len(m.leaders) - 1
		}
		return i
	}
	actions := map[string]func(*rapid.T){
		"time": func(t *rapid.T) {
			m.pass(time.Duration(rapid.Int64Range(0, int64(20*time.Second)).Draw(t, "time")))
		},
		"request": func(t *rapid.T) { m.request(node(t), rapid.Int64Range(1, m.highest/3+1).Draw(t, "cost")) },
		"refund":  func(t *rapid.T) { m.refund(node(t), rapid.Int64Range(1, 16).Draw(t, "sixteenths")) },
		"report":  func(t *rapid.T) { m.report(node(t), leader(t)) },
		"news":    func(t *rapid.T) { m.news(leader(t)) },
		"answer": func(t *rapid.T) {
			n := node(t)
			if len(n.answers) == 0 {
				return
			}
			i := rapid.IntRange(0, len(n.answers)-1).Draw(t, "which")
			n.hear(m.now, n.answers[i])
			if rapid.Bool().Draw(t, "once") {
				n.answers = slices.Delete(n.answers, i, i+1)
			}
			m.spend(n)
		},
		"write": func(t *rapid.T) {
			m.store(m.leaders[leader(t)], rapid.Bool().Draw(t, "written"), rapid.Bool().Draw(t, "told"))
			stored = append(stored, m.record)
		},
		"a good moment": func(t *rapid.T) {
			some := m.nodes[rapid.IntRange(0, len(m.nodes)-1).Draw(t, "from"):]
			m.goWell(t, leader(t), some, rapid.Int64Range(1, m.highest/20+1).Draw(t, "cost"))
		},
		"all is spent": func(t *rapid.T) {
			l := leader(t)
			// Units that come back late would otherwise be spent a thousandth at a time.
			for cost, round := m.highest/3+1, 0; cost > 0 && round < 400; round++ {
				before := m.sum()
				if m.goWell(t, l, m.nodes, cost); m.sum() == before {
					cost /= 2
				}
			}
		},
		"another leader": func(t *rapid.T) {
			m.lead(time.Duration(rapid.Int64Range(-int64(5*time.Second), int64(5*time.Second)).Draw(t, "skew")))
		},
		"limit": func(t *rapid.T) {
			m.params.Limit = rapid.Int64Range(0, m.highest).Draw(t, "limit")
			for _, l := range m.leaders {
				l.Configure(m.params)
			}
		},
	}
	maps.Copy(actions, m.standbyActions(node, leader))
	if forgetful {
		actions["node leaves"] = func(t *rapid.T) { m.leave(node(t), leader(t)) }
		actions["node restarts"] = func(t *rapid.T) {
			n := node(t)
			m.restart(n, rapid.Bool().Draw(t, "with its disk"))
			if l := m.leaders[leader(t)]; rapid.Bool().Draw(t, "proven") {
				l.Dead(l.time(m), n.id)
			}
		}
	} else {
		actions["the store is lost"] = func(t *rapid.T) {
			m.record, m.seq = rapid.SampledFrom(stored).Draw(t, "older"), m.seq+1
			for _, l := range m.leaders {
				l.dead = true // it is where the store is
			}
			for _, n := range m.nodes {
				n.answers = nil
			}
			m.lead(0)
		}
	}
	names := slices.Sorted(maps.Keys(actions))
	for range rapid.IntRange(1, 200).Draw(t, "steps") {
		actions[rapid.SampledFrom(names).Draw(t, "action")](t)
		m.check(t)
	}
	return m
}
