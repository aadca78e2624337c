package period

import (
	"strconv"
	"time"

	"pgregory.net/rapid"

	"apiproxy.internal/shared/quota"
)

// share is a node's standby share as package lease keeps it, in short.
type share struct {
	fileID            string
	terms             quota.PromiseTerms
	reserved, counted int64
	stamp             int64
	from, until       time.Time
	boundary          time.Time // of the period in which the terms were given
}

func (s *share) standby(now time.Time) bool { return s.terms.Hold > 0 && !now.Before(s.from) }

func (s *share) say(now time.Time) *quota.PromiseReport {
	if s.fileID == "" {
		return nil
	}
	r := &quota.PromiseReport{Holder: s.fileID, Drawn: s.reserved, Counted: s.counted}
	if !s.standby(now) {
		r.Stamp = s.stamp
	}
	if r.Stamp != 0 || now.Before(s.until) {
		r.Promise = s.terms.Promise
	}
	return r
}

func (s *share) roll() { s.terms.Ceiling, s.reserved, s.counted = s.terms.Next, 0, 0 }

func (s *share) hear(now time.Time, a heard) {
	x := a.Standby
	if x == nil {
		return
	}
	s.counted = max(s.counted, x.Counted)
	s.reserved = max(s.reserved, s.counted)
	if x.Stamp <= s.stamp {
		return
	}
	s.stamp, s.from = x.Stamp, now.Add(time.Second)
	if x.Terms != nil {
		s.terms, s.until, s.boundary = *x.Terms, a.asked.Add(time.Duration(x.Terms.Hold)), now.Add(time.Duration(a.Left))
	} else if !now.Before(s.until) {
		s.terms = quota.PromiseTerms{}
	}
}

// reserveFromStandby lets a node on standby spend a part of what it may, in sixteenths.
func (m *model) reserveFromStandby(n *part, sixteenths int64) {
	s := &n.share
	if !s.standby(m.now) || !m.now.Before(s.until) {
		return
	}
	if t := s.terms; t.Count > 0 && !m.now.Before(s.boundary) {
		passed := int64(m.now.Sub(s.boundary) / time.Minute)
		if number := t.First + passed*t.Seconds; number > n.number && passed < t.Count {
			n.begin(number)
		}
	}
	step := max(s.terms.Ceiling-s.reserved, 0) * sixteenths / 16
	s.reserved, n.level = s.reserved+step, n.level+step
	m.drawn += step
	m.request(n, step-step/8)
}

// restart begins a node's next process, with or without its file.
func (m *model) restart(n *part, disk bool) {
	before := *n
	*n = part{id: n.id, incarnation: n.incarnation + 1}
	switch s := before.share; {
	case s.fileID == "":
	case !disk:
		n.share.fileID = strconv.FormatUint(n.incarnation, 10)
	case s.standby(m.now):
		s.stamp = 0
		n.number, n.share = before.number, s
	case s.reserved > s.counted:
		n.number, n.share = before.number, share{fileID: s.fileID, reserved: s.reserved, counted: s.counted}
	default:
		n.share.fileID = s.fileID
	}
}

// standbyActions are what only standby shares add to the model.
func (m *model) standbyActions(node func(*rapid.T) *part, leader func(*rapid.T) int) map[string]func(*rapid.T) {
	return map[string]func(*rapid.T){
		"a second": func(*rapid.T) { m.pass(time.Second) },
		"draw":     func(t *rapid.T) { m.reserveFromStandby(node(t), rapid.Int64Range(1, 16).Draw(t, "sixteenths")) },
		"all draw": func(*rapid.T) {
			m.pass(time.Second)
			for _, n := range m.nodes {
				m.reserveFromStandby(n, 16)
			}
		},
		"promises settle": func(t *rapid.T) {
			l, some := leader(t), m.nodes[rapid.IntRange(0, len(m.nodes)-1).Draw(t, "from"):]
			for range 2 {
				m.pass(renewEvery)
				m.goWell(t, l, some, 1)
			}
		},
		"nobody is expected": func(t *rapid.T) {
			m.leaders[leader(t)].Expect(func(string) bool { return false })
		},
		"everybody is taken for dead": func(t *rapid.T) {
			m.leaders[leader(t)].MarkAbsent(func(string) (gone, dead bool) { return true, true })
		},
	}
}

// pass lets time pass. A leader stops Lead after another has taken over.
func (m *model) pass(d time.Duration) {
	m.now = m.now.Add(d)
	for i, l := range m.leaders {
		l.dead = l.dead || (i+1 < len(m.leaders) && m.now.Sub(m.leaders[i+1].began) >= Lead)
		l.Tick(l.time(m))
	}
}
