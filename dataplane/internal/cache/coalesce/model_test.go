package coalesce

import (
	"sync"
	"testing"
	"time"

	"pgregory.net/rapid"

	"apiproxy.internal/dataplane/internal/sys/clock/clocktest"
)

// visit is one request of the model.
type visit struct {
	key      string
	arrives  time.Duration
	refresh  bool          // leads or goes, never waits
	patience time.Duration // of the wait
	leaves   time.Duration // after the arrival; 0 = stays
	takes    time.Duration // what a leader does meanwhile
	end      string        // what a leader does then
}

func drawVisits(t *rapid.T) []visit {
	ms := func(label string, from, to int) time.Duration {
		return time.Duration(rapid.IntRange(from, to).Draw(t, label)) * time.Millisecond
	}
	return rapid.SliceOfN(rapid.Custom(func(t *rapid.T) visit {
		return visit{
			key:      rapid.SampledFrom([]string{"a", "b"}).Draw(t, "key"),
			arrives:  ms("arrives", 0, 8),
			refresh:  rapid.IntRange(0, 3).Draw(t, "refresh") == 0,
			patience: ms("patience", 0, 6),
			leaves:   ms("leaves", 0, 4),
			takes:    ms("takes", 0, 5),
			end:      rapid.SampledFrom([]string{"share", "not good", "release", "fail", "retry", "abandon", "panic", "lose"}).Draw(t, "end"),
		}
	}), 1, 24).Draw(t, "visits")
}

// However leaders and waiters behave: no wait is longer than its bound, nobody
// leads who is gone, no flight has two leaders, and no key is left without one.
// Even one whose leader was lost is only until somebody has waited in vain.
func TestFlightsAgainstModel(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		visits := drawVisits(rt)
		clocktest.Virtual(t, func(t *testing.T) {
			m := model{rt: rt, leaders: map[*flight[int]]int{}}
			var all sync.WaitGroup
			for i := range visits {
				all.Go(func() {
					time.Sleep(visits[i].arrives) // virtual
					m.visit(&visits[i])
				})
			}
			all.Wait() // a bubble that blocks for ever fails
			for _, key := range []string{"a", "b"} {
				m.mayBegin(key)
			}
		})
	})
}

type model struct {
	rt    *rapid.T
	group Group[int]

	mu      sync.Mutex
	leaders map[*flight[int]]int
	lost    int
}

func (m *model) visit(v *visit) {
	var t Ticket[int]
	if m.group.Lead(&t, []byte(v.key)) {
		m.lead(v, &t)
		return
	}
	if v.refresh {
		return
	}
	gone := make(chan struct{})
	bound := v.patience
	if v.leaves > 0 {
		defer time.AfterFunc(v.leaves, func() { close(gone) }).Stop()
		bound = min(bound, v.leaves)
	}
	since := time.Now()
	o, result := m.group.Wait(&t, []byte(v.key), gone, time.After(v.patience), nil)
	if waited := time.Since(since); waited > bound {
		m.rt.Errorf("waited for %v, the bound is %v", waited, bound)
	}
	if o == Shared && result != 1 || o == Failed && result != 2 {
		m.rt.Errorf("outcome %d with result %d", o, result)
	}
	if (o == Lead) != (t.flight != nil) {
		m.rt.Errorf("outcome %d, and the ticket says otherwise", o)
	}
	if o == Lead {
		m.lead(v, &t)
	}
}

func (m *model) lead(v *visit, t *Ticket[int]) {
	if v.end == "lose" {
		m.mu.Lock()
		m.lost++
		m.mu.Unlock()
		return
	}
	defer func() { _ = recover() }()
	defer t.Abandon()
	m.count(t.flight, 1)
	time.Sleep(v.takes) // virtual
	m.count(t.flight, -1)
	switch v.end {
	case "share":
		t.Share(give(1))
	case "not good":
		t.Share(func() (int, bool) { return -1, false })
	case "release":
		t.ReleaseWaiters()
	case "fail":
		t.Fail(2)
	case "retry":
		if t.Retry() {
			time.Sleep(v.takes) // virtual
		}
		t.Fail(2)
	case "panic":
		t.Share(func() (int, bool) { panic("bug") })
	}
}

func (m *model) count(f *flight[int], n int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.leaders[f] += n; m.leaders[f] > 1 {
		m.rt.Errorf("%d lead at the same time", m.leaders[f])
	}
}

// mayBegin holds that a request for the key is not kept waiting: at once if no
// leader was lost, else as soon as one has waited in vain.
func (m *model) mayBegin(key string) {
	var t Ticket[int]
	defer t.Abandon()
	if m.group.Lead(&t, []byte(key)) {
		return
	}
	if m.lost == 0 {
		m.rt.Errorf("%q is left without a leader", key)
	}
	if o, _ := m.group.Wait(&t, []byte(key), nil, time.After(time.Second), nil); o != GaveUp || !m.group.Lead(&t, []byte(key)) {
		m.rt.Errorf("%q is lost for ever after outcome %d", key, o)
	}
}
