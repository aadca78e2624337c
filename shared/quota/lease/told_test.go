package lease

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/period"
)

// fiveMinutes is the provider's window, and ours.
func fiveMinutes(now time.Time) (int64, time.Time) {
	number := now.Unix() / 300 * 300
	return number, time.Unix(number+300, 0)
}

// provider counts what all use of an account, and sometimes late.
type provider struct {
	*rand.Rand
	now     int64 // milliseconds
	events  map[int64][]func()
	counted int64 // as its answers tell
	ours    int64 // as it will have counted in the end
	foreign int64
	late    int64
	under   int64 // ours that are sent and not counted
}

func (p *provider) after(d int64, do func()) { p.events[p.now+d] = append(p.events[p.now+d], do) }

// use counts a request that arrives now.
func (p *provider) use(cost int64, sum *int64) {
	window := p.now / 300_000
	*sum += cost
	p.after(1+p.Int64N(p.late+1), func() {
		if p.now/300_000 == window {
			p.counted += cost
		}
	})
}

// shared is one account that nodes and another program use.
type shared struct {
	t      *testing.T
	p      *provider
	ledger *period.Ledger
	nodes  []*Period
	limit  int64
	store  quota.PeriodRecord
	seq    uint64
}

func (s *shared) wall() time.Time {
	return time.Unix(1_700_000_100, 0).Add(time.Duration(s.p.now) * time.Millisecond) // at a boundary
}

func (s *shared) report(i int, urgent bool) {
	n, nonce := s.nodes[i], s.p.now*ms
	r := n.Report(nonce, urgent)
	s.p.after(1+s.p.Int64N(4), func() {
		if a, ok := s.ledger.Report(s.wall(), fmt.Sprint(i), 1, true, r); ok {
			s.p.after(1+s.p.Int64N(4), func() { n.Apply(s.p.now*ms, nonce, a) })
		}
		for {
			r, _, ok := s.ledger.Write(s.wall())
			if !ok {
				return
			}
			s.store, s.seq = r, s.seq+1
			s.ledger.Stored(s.wall(), r, s.seq)
		}
	})
}

// ask sends a request, and hears what the provider has counted by the time of the answer.
func (s *shared) ask(i int, cost int64) {
	w := NewPeriodWindow(s.nodes[i])
	_, d := w.Take(s.p.now*ms, cost)
	if d.OK {
		s.send(w, cost)
	} else if ask := w.Queue(s.p.now*ms, cost, d, Turn{Arrived: s.p.now * ms}); ask != nil {
		s.p.after(30, func() {
			if ask.End().OK {
				s.send(w, cost)
			}
		})
	}
}

func (s *shared) send(w *Window, cost int64) {
	p := s.p
	begin, way := p.now*ms, 1+p.Int64N(200)
	if p.IntN(50) == 0 {
		way += p.Int64N(3000) // so answers come in another order
	}
	p.under += cost
	p.after(way, func() {
		p.under -= cost
		p.use(cost, &p.ours)
		used := p.counted
		p.after(1+p.Int64N(200), func() {
			if w.Listens(p.now * ms) {
				w.Tell(p.now*ms, Told{Begin: begin, Cost: cost, Used: used})
			}
		})
	})
}

const dearest = 20_000

// runShared lets nodes and another program use one account in three windows.
func runShared(t *testing.T, seed uint64) {
	p := &provider{Rand: rand.New(rand.NewPCG(seed, 3)), events: map[int64][]func(){}}
	p.late = []int64{0, 300, 5000}[p.IntN(3)]
	s := &shared{t: t, p: p, limit: 5_000_000 + p.Int64N(100_000_000)}
	s.ledger = period.New(period.Params{Limit: s.limit, Usual: 1000, Rule: fiveMinutes}, "a", quota.PeriodRecord{}, 0)
	s.ledger.Open()
	for range 1 + p.IntN(4) {
		s.nodes = append(s.nodes, NewPeriod(0, nil, false))
	}
	busy, alien := 10, 100         // one request of ours, and of others, in so many ms
	var alienUse, unseen [40]int64 // in the last four seconds
	before, lowered, spill, bound := int64(0), 0, int64(0), int64(0)
	for p.now = 0; p.now < 900_000; p.now++ {
		for i := 0; i < len(p.events[p.now]); i++ {
			p.events[p.now][i]()
		}
		delete(p.events, p.now)
		if p.now%300_000 == 0 {
			spill = p.under // counted in this window, and charged to the one before
			p.counted, p.ours, p.foreign, before, lowered, bound = 0, 0, 0, 0, 0, 0
			alienUse, unseen = [40]int64{}, [40]int64{}
		}
		if p.now%10_000 == 0 {
			busy, alien = 5+p.IntN(200), 5+p.IntN(1000)
			if p.IntN(4) == 0 {
				busy = 1_000_000 // nothing of ours for a while
			}
		}
		if p.IntN(busy) == 0 {
			s.ask(p.IntN(len(s.nodes)), 1000*(1+p.Int64N(dearest/1000)))
		}
		if p.IntN(alien) == 0 && p.ours+p.foreign < s.limit {
			p.use(1000*(1+p.Int64N(dearest/1000)), &p.foreign)
		}
		for i := range s.nodes {
			if tick := (p.now+int64(i)*7)%50 == 0; tick || s.nodes[i].UrgentAt() <= p.now*ms {
				s.report(i, !tick)
			}
		}
		if p.now%100 != 0 {
			continue
		}
		known := s.ledger.Status(s.wall()).Foreign
		if known > p.foreign+spill+dearest {
			t.Fatalf("at %d ms: %d is taken for foreign use, which is %d", p.now, known, p.foreign)
		}
		if known < before {
			lowered++
		}
		before = known
		sum := p.ours + p.foreign
		copy(alienUse[1:], alienUse[:])
		copy(unseen[1:], unseen[:])
		alienUse[0], unseen[0] = p.foreign, p.under+sum-p.counted
		if bound == 0 && sum >= s.limit { // what nobody could know then, and what nodes had in hand
			bound = s.limit + slices.Max(unseen[:]) + p.foreign - alienUse[len(alienUse)-1] + dearest + s.limit/500
		}
		if bound > 0 && sum > bound {
			t.Fatalf("at %d ms: %d are used of %d, and no more than %d were under way", p.now, sum, s.limit, bound-s.limit)
		}
		if lowered > 1 {
			t.Fatalf("at %d ms: what is known of foreign use goes up and down", p.now)
		}
	}
}

// Whatever another program uses, in whatever order answers come and however late the provider
// counts: no more is used than the limit and what was under way, what others use is never
// taken for more than it is, and a correction is not taken back while there is traffic.
func TestForeignUse(t *testing.T) {
	for seed := range uint64(8) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { runShared(t, seed) })
	}
}
