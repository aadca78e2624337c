package period

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"apiproxy.internal/shared/quota"
)

// lostModel has two nodes with 75 units each of a day of 160. Node a has spent its share
// without a leader, and is gone.
func lostModel(t *testing.T, lostAfter bool) (m *model, a, b *part) {
	t.Helper()
	m, a, b = promisedModel(t)
	m.params.Rule = func(time.Time) (int64, time.Time) { return a.number, time.Unix(a.number+86_400, 0) }
	m.params.LostAfter = lostAfter
	m.leaders[0].Configure(m.params)
	m.settle(0, a, b)
	m.settle(0, b)
	m.reserveFromStandby(a, 16)
	m.request(a, a.level)
	m.giveUp(0, "a", b)
	return m, a, b
}

// giveUp tells a leader that a node is dead, and lets it store that.
func (m *model) giveUp(leader int, id string, others ...*part) {
	m.settle(leader, others...)
	m.leaders[leader].MarkAbsent(func(node string) (gone, dead bool) { return node == id || node == "", true })
	m.settle(leader, others...)
}

func (m *model) want(t *testing.T, leader int, used, unaccounted, withheld int64) {
	t.Helper()
	if s := m.leaders[leader].Status(m.now); s.Used != used*unit || s.Unaccounted != unaccounted*unit || s.Withheld != withheld*unit {
		t.Errorf("want %d used, %d unaccounted and %d withheld: %+v", used, unaccounted, withheld, s)
	}
}

func TestUnaccountedUnits(t *testing.T) {
	const share = 75
	for _, releases := range []bool{false, true} {
		withheld := map[bool]int64{false: share - stockRequests}[releases]
		for name, then := range map[string]func(t *testing.T, m *model, a, b *part){
			"are not used": func(t *testing.T, m *model, _, b *part) {
				m.want(t, 0, 0, share, withheld)
				for range standbyLimit / unit {
					m.request(b, unit)
				}
				m.settle(0, b)
				m.want(t, 0, standbyLimit/unit-withheld-stockRequests, share, withheld)
			},
			"outlast the leader and the node's listing": func(t *testing.T, m *model, _, b *part) {
				m.nodes = []*part{b}
				m.lead(0)
				m.giveUp(1, "a", b)
				m.want(t, 1, 0, share, withheld)
				m.pass(time.Hour)
				m.leaders[1].Expect(func(node string) bool { return node == "b" })
				m.giveUp(1, "a", b)
				m.giveUp(1, "a", b)
				m.want(t, 1, 0, share, withheld)
				if entries := *m.record.Promises; len(entries) != 2 || entries[0].Node == "a" || entries[1].Node == "a" {
					t.Errorf("the entry is not merged: %+v", entries)
				}
			},
			"become the node's real count": func(t *testing.T, m *model, a, b *part) {
				m.settle(0, a, b)
				m.want(t, 0, share, 0, 0)
			},
			"end with an operator's figure": func(t *testing.T, m *model, a, b *part) {
				m.leaders[0].SetUsed(m.now, 80*unit)
				m.giveUp(0, "a", b)
				m.want(t, 0, 80, 0, 0)
				m.nodes = []*part{b}
				m.lead(0)
				m.giveUp(1, "a", b)
				m.want(t, 1, 80, 0, 0)
				m.settle(1, a, b)
				m.want(t, 1, 80, 0, 0)
			},
			"end with the provider's counter, and are booked once": func(t *testing.T, m *model, a, b *part) {
				m.pass(11 * time.Minute)
				m.settle(0, b)
				l := m.leaders[0]
				l.tell(m.now, l.accounts["b"], quota.PeriodCount{Used: share * unit})
				m.giveUp(0, "a", b)
				m.want(t, 0, share, 0, 0)
				m.settle(0, a, b)
				m.want(t, 0, share, 0, 0)
			},
			"end with a restore": func(t *testing.T, m *model, _, b *part) {
				m.leaders[0].ClearUnaccounted()
				m.giveUp(0, "a", b)
				m.want(t, 0, 0, stockRequests, 0) // The record does not say that the stock is unspent.
			},
		} {
			t.Run(fmt.Sprintf("%s, released: %v", name, releases), func(t *testing.T) {
				m, a, b := lostModel(t, releases)
				m.want(t, 0, 0, share, share-stockRequests) // lost_after frees no day.
				if releases {
					m.leaders[0].Release("a")
					m.settle(0, b)
				}
				then(t, m, a, b)
			})
		}
	}
}

func TestAWithheldPromiseOutlastsACounter(t *testing.T) {
	m, _, b := lostModel(t, false)
	l := m.leaders[0]
	l.tell(m.now, l.accounts["b"], quota.PeriodCount{Used: (1 + stockRequests) * unit})
	m.settle(0, b)
	m.want(t, 0, 1, 75, 75-stockRequests) // the node may spend it yet
}

// The node may have spent its share just before that expired, and providers count late.
func TestALateCounterFreesNoShare(t *testing.T) {
	for name, age := range map[string]time.Duration{"a new response": 0, "an old response": time.Minute} {
		t.Run(name, func(t *testing.T) {
			m, _, b := lostModel(t, false)
			l := m.leaders[0]
			for !l.standby.Expired(m.now, l.accounts["a"].share) {
				m.pass(time.Second)
			}
			m.pass(age)
			m.settle(0, b)
			l.tell(m.now, l.accounts["b"], quota.PeriodCount{Sent: int64(age)})
			m.giveUp(0, "a", b)
			m.want(t, 0, 0, 75, 75-stockRequests)

			m.pass(late)
			m.settle(0, b)
			l.tell(m.now, l.accounts["b"], quota.PeriodCount{Used: 75 * unit})
			m.giveUp(0, "a", b)
			m.want(t, 0, 75, 0, 0)
		})
	}
}

// A leader stops cleanly while a node holds units, and the node never reports again.
func TestHeldUnitsOfAVanishedNodeAreNotUsed(t *testing.T) {
	m, a := largeModel(t)
	held := a.level / unit
	m.leaders[0].Close()
	m.store(m.leaders[0], true, true)
	m.nodes = nil
	m.lead(0)
	m.giveUp(1, "a")
	m.want(t, 1, 5, 1000+held, 1000)
	m.leaders[1].ClearUnaccounted()
	m.leaders[1].ClearUnaccounted()
	m.settle(1)
	m.want(t, 1, 5, 0, 0)
}

// largeModel has a node that holds units beside its promise, in a period of 100,000.
func largeModel(t *testing.T) (m *model, a *part) {
	t.Helper()
	a = &part{id: "a", share: share{fileID: "1"}}
	m = &model{
		now: time.Unix(1_800_000_000, 0), nodes: []*part{a}, spent: map[int64]int64{},
		params: Params{Limit: 100_000 * unit, Standby: 1000 * unit, Hold: int64(10 * time.Minute), Rule: minutes},
	}
	m.lead(0)
	m.request(a, 5*unit)
	m.settle(0, a)
	if a.level == 0 {
		t.Fatal("the node holds nothing")
	}
	return m, a
}

func TestACorrectedTotalStaysWhenASilentNodeReturns(t *testing.T) {
	m, a := largeModel(t)
	m.settle(0)
	m.leaders[0].SetUsed(m.now, 5000*unit)
	m.settle(0)
	m.settle(0, a)
	m.want(t, 0, 5000, 0, 0)
}

// What is left may be less than what is reserved already, so that no write is needed to reserve more.
func TestTheRestIsServedAfterACorrection(t *testing.T) {
	for _, left := range []int64{1, 10, 50, 150} {
		m, a := largeModel(t)
		m.leaders[0].SetUsed(m.now, (100_000-left)*unit)
		m.settle(0, a)
		for range left {
			m.request(a, unit)
		}
		m.settle(0, a)
		m.settle(0, a)
		if served := m.spent[a.number]/unit - 5; served != left {
			t.Errorf("%d of the last %d units were served", served, left)
		}
	}
}

// The provider's counter includes what a node has spent from its standby share, and the leader sees
// that counter before the node's report. Real foreign use must stay.
func TestALateNodeIsCountedOnce(t *testing.T) {
	const foreign = 4
	for name, nextLeader := range map[string]func(m *model, b *part) int{
		"the same leader": func(*model, *part) int { return 0 },
		"a new leader": func(m *model, b *part) int {
			all := m.nodes
			m.nodes = []*part{b}
			m.lead(0)
			m.nodes = all
			return 1
		},
	} {
		for _, counterBetween := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s, counter: %v", name, counterBetween), func(t *testing.T) {
				m, a, b := promisedModel(t)
				count := func(leader int, used int64) {
					l := m.leaders[leader]
					l.tell(m.now, l.accounts["b"], quota.PeriodCount{Used: used * unit})
				}
				count(0, foreign)
				m.settle(0, a, b)
				m.settle(0, b)
				m.reserveFromStandby(a, 16)
				m.request(a, a.level)
				share := m.sum() / unit
				leader := nextLeader(m, b)
				m.settle(leader, b)
				if counterBetween {
					count(leader, share+foreign)
					m.settle(leader, b)
				}
				m.settle(leader, a, b)
				s := m.leaders[leader].Status(m.now)
				if s.Used != (share+foreign)*unit || s.Foreign != foreign*unit {
					t.Errorf("want %d used, of which %d are foreign: %+v", share+foreign, foreign, s)
				}
			})
		}
	}
}

func TestACorrectionFreesTheStockOfACrashedNode(t *testing.T) {
	m, a, b := promisedModel(t)
	m.request(a, unit)
	m.restart(a, true)
	m.settle(0, a, b)
	m.want(t, 0, 0, stockRequests, 0)
	m.leaders[0].SetUsed(m.now, unit)
	m.settle(0, a, b)
	m.want(t, 0, 1, 0, 0)
	if foreign := m.leaders[0].Status(m.now).Foreign; foreign != 0 {
		t.Errorf("foreign use is %d", foreign)
	}
	m.request(b, standbyLimit-unit)
	m.settle(0, a, b)
	m.request(b, unit)
	m.settle(0, a, b)
	if m.sum() != standbyLimit {
		t.Errorf("%d of %d were spent", m.sum(), standbyLimit)
	}
}

func TestStockOfANodeThatFellSilentBeforeARestartIsNotUsed(t *testing.T) {
	m, _, b := promisedModel(t)
	m.settle(0, b)
	m.leaders[0].Close()
	m.store(m.leaders[0], true, true)
	m.nodes = []*part{b}
	m.lead(0)
	m.settle(1, b)
	m.settle(1, b)
	m.want(t, 1, 0, 0, 75-stockRequests) // The stock shows as reserved while the leader waits for the node.
}

// A node vanishes every few minutes, and its promise is valid for the whole day.
func TestRecordStaysSmallAfterManyLostNodes(t *testing.T) {
	const lostNodes = 400
	m, _, b := lostModel(t, true)
	m.params.Limit, m.params.Standby = 1_000_000*unit, 100*unit
	l := m.leaders[0]
	l.Configure(m.params)
	most, withheld := 0, l.Status(m.now).Withheld
	for i := range lostNodes {
		n := &part{id: fmt.Sprint("pod-", i), share: share{fileID: "1"}}
		m.nodes = []*part{b, n}
		m.settle(0, b, n)
		if n.share.terms.Ceiling == 0 {
			t.Fatalf("node %d has no share", i)
		}
		withheld += n.share.terms.Ceiling
		m.nodes = []*part{b}
		m.settle(0, b)
		l.Forget(n.id)
		l.Expect(func(node string) bool { return node == "b" })
		l.MarkAbsent(func(node string) (gone, dead bool) { return node != "b", true })
		record, _ := json.Marshal(m.record)
		most = max(most, len(record))
	}
	m.settle(0, b)
	l.tell(m.now, l.accounts["b"], quota.PeriodCount{})
	m.settle(0, b)
	t.Logf("the largest record had %d bytes", most)
	if s := l.Status(m.now); most > 32<<10 || s.Withheld < withheld {
		t.Errorf("a record of %d bytes, and want %d withheld: %+v", most, withheld, s)
	}
}
