package serving

import (
	"math/rand/v2"
	"testing"
)

// The model has up to three nodes and three upstreams, which lag, stall, fail and hang at random. Its reads use a
// State as package chaincheck does, and each result is the number of its block.

const (
	tick                     = 25 * ms
	troubleLasts, modelLasts = 40 * second, 100 * second
)

var modelNames = []string{"a", "b", "c"}

type modelUpstream struct {
	lag, stallsAt, stallsUntil int64
	failsUntil                 int64
	hangs                      bool
}

type model struct {
	*rand.Rand
	now, blockTime int64
	events         map[int64][]func()
	nodes          []*State
	upstreams      map[string]*modelUpstream

	shown                            uint64 // the highest block that a caller has got
	reads, served, byGuests, bySpare int
	wentBack                         int
}

func pick[T any](m *model, from ...T) T { return from[m.IntN(len(from))] }

func newModel(seed uint64) *model {
	m := &model{Rand: rand.New(rand.NewPCG(seed, 0)), now: start, events: map[int64][]func(){}, upstreams: map[string]*modelUpstream{}}
	m.blockTime = pick(m, 250*ms, 2*second, 12*second)
	count, slot := 1+m.IntN(3), pick(m, 0, m.blockTime/second*second)
	for range count {
		s := New(count > 1)
		s.Use(0, modelNames, slot)
		m.nodes = append(m.nodes, &s)
	}
	for _, name := range modelNames {
		m.upstreams[name] = &modelUpstream{lag: pick(m, 0, 100*ms, 500*ms, 1500*ms)}
	}
	return m
}

func (m *model) after(span int64, event func()) {
	at := m.now + max(span/tick, 1)*tick
	m.events[at] = append(m.events[at], event)
}

func (m *model) disturb() {
	u, until := m.upstreams[pick(m, "a", "a", "b", "c")], m.now+m.Int64N(15*second)
	if m.IntN(3) > 0 {
		u.failsUntil, u.hangs = until, m.IntN(2) == 0
	} else if m.now >= u.stallsUntil {
		u.stallsAt, u.stallsUntil = m.now, until
	}
}

// call gets an upstream's head, or 0 for a failure.
func (m *model) call(name string, receive func(block uint64)) {
	m.after(m.Int64N(100*ms), func() {
		u, at, back := m.upstreams[name], m.now, pick(m, tick, tick, tick, 100*ms, 600*ms)
		if at < u.stallsUntil {
			at = u.stallsAt
		}
		block := uint64((at - u.lag) / m.blockTime)
		switch {
		case m.now >= u.failsUntil:
		case u.hangs:
			back = u.failsUntil - m.now
		default:
			block = 0
		}
		m.after(back, func() { receive(block) })
	})
}

// flush sends a node's requests and news.
func (m *model) flush(s *State) {
	for _, r := range s.TakeRequests(m.now) {
		m.after(r.At-m.now, func() { m.report(s, r.Upstream) })
	}
	term, isDue := s.TakeTerm(m.now)
	for _, peer := range m.nodes {
		if isDue && peer != s {
			m.after(m.Int64N(250*ms), func() { peer.HearTerm(m.now, term); m.flush(peer) })
		}
	}
}

func (m *model) report(s *State, name string) {
	sentAt, hasEnded, isLate := m.now, false, false
	m.after(int64(ReportTimeout), func() {
		isLate = !hasEnded
		if isLate {
			s.NoteOverdue(m.now, name)
			m.flush(s)
		}
	})
	m.call(name, func(block uint64) {
		hasEnded = true
		s.NoteReport(m.now, name, Report{SentAt: sentAt, Height: block, MadeAt: int64(block) * m.blockTime / second * second}, isLate)
		m.flush(s)
	})
}

// await repeats try until it succeeds, or gives up after CatchUpTimeout.
func (m *model) await(s *State, try func(isLast bool) (isDone bool)) {
	until := m.now + int64(CatchUpTimeout)
	var again func()
	again = func() {
		if !try(m.now >= until) {
			m.after(2*tick, again)
		}
		m.flush(s)
	}
	again()
}

func (m *model) read(s *State) {
	m.reads++
	s.Review(m.now, modelNames, false)
	least, guest := m.shown, pick(m, "", "", "", "", "", "a", "b", "c")
	need := &Need{AtHead: true, Arrived: m.now, Since: m.now}
	m.await(s, func(isLast bool) bool {
		name := guest
		if name == "" {
			name = s.Serving()
		}
		if !s.IsOpen(m.now, name) {
			if verdict := s.Admit(m.now, name, need); verdict != Ready {
				return isLast || verdict != Pending
			}
		}
		m.after(int64(ReportTimeout), func() { s.CheckSilence(m.now); m.flush(s) })
		s.NoteSent(m.now)
		m.call(name, func(block uint64) { m.deliver(s, name, block, least) })
		return true
	})
}

func (m *model) deliver(s *State, name string, block, least uint64) {
	if block == 0 {
		s.Check(m.now)
		m.flush(s)
		return
	}
	need := &Need{AtHead: true, Arrived: m.now, Since: m.now}
	m.await(s, func(isLast bool) bool {
		if isFree, retryAt := s.Release(m.now, name, need); !isFree {
			return isLast && retryAt == Never && !s.Overtake(m.now, name, false)
		}
		m.served++
		m.shown = max(m.shown, block)
		if block < least {
			m.wentBack++
		}
		if s.IsGuest(name) {
			m.byGuests++
		} else if name != "a" {
			m.bySpare++
		}
		return true
	})
}

func (m *model) run() {
	for pause := pick(m, 6, 40); m.now < start+modelLasts; m.now += tick {
		for _, event := range m.events[m.now] {
			event()
		}
		delete(m.events, m.now)
		if m.now < start+troubleLasts && m.IntN(200) == 0 {
			m.disturb()
		}
		if m.IntN(pause) == 0 {
			m.read(pick(m, m.nodes...))
		}
	}
}

func TestNoResultGoesBack(t *testing.T) {
	var reads, served, byGuests, bySpare int
	for seed := range uint64(150) {
		m := newModel(seed)
		m.run()
		if m.wentBack > 0 {
			t.Errorf("seed %d: %d of %d results went back", seed, m.wentBack, m.served)
		}
		reads, served, byGuests, bySpare = reads+m.reads, served+m.served, byGuests+m.byGuests, bySpare+m.bySpare
	}
	t.Logf("%d reads, %d served, %d by guests, %d by a serving spare", reads, served, byGuests, bySpare)
	// Refusing every read would keep the order too.
	if served < reads*8/10 || byGuests < reads/10 || bySpare < reads/10 {
		t.Error("too few reads are served")
	}
}
