package snapshot

import (
	"maps"
	"math"
	"slices"
	"time"

	"apiproxy.internal/dataplane/internal/admission/totals"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota/lease"
	"apiproxy.internal/shared/quota/limit"
	"apiproxy.internal/shared/quota/period"
	"apiproxy.internal/shared/wire"
)

// Periods have what requests take from of the windows whose total begins anew at each
// boundary.
type Periods interface {
	Period(now int64, w config.Window) *lease.Period
}

// KeepPeriods says who keeps such windows while the node is on its own. It comes before the
// first Apply. Without it they have nothing, and refuse all.
func (s *State) KeepPeriods(t *totals.Totals) { s.periods, s.totals = t, t }

// followAccounts keeps what is used with accounts whose names change. In a cluster the leader
// does that.
func (s *State) followAccounts(doc *config.Document, now int64) {
	moves := period.Moves(s.doc, doc)
	for _, w := range doc.Windows() {
		if slices.ContainsFunc(moves, func(m period.Move) bool { return m.From.Window == w.Name }) {
			s.reassigned[w.Name].Store(true)
			delete(s.reassigned, w.Name)
		}
	}
	if s.doc = doc; s.totals == nil {
		s.bridgePauses(doc, moves)
		s.handOver(moves, now)
		return
	}
	s.totals.Configure(doc)
	before := maps.Clone(s.buckets)
	for _, m := range moves {
		delete(s.buckets, m.From.Window)
	}
	for _, m := range moves {
		if b, merged := before[m.From.Window], s.buckets[m.To.Window]; b != nil && (merged == nil || b.Status(now).Level < merged.Status(now).Level) {
			s.buckets[m.To.Window] = b
		}
	}
}

// handOver sends requests that began under a window's former name to the new one. For a name that is
// still in force, part undoes it.
func (s *State) handOver(moves []period.Move, now int64) {
	if s.cluster == nil {
		return
	}
	renamedPeriods := map[string]string{}
	for _, m := range moves {
		if m.From.Period {
			renamedPeriods[m.From.Window] = m.To.Window
			continue
		}
		to := s.cluster.Limits.Lease(now, m.To.Window)
		to.HandOver(nil)
		s.cluster.Limits.Lease(now, m.From.Window).HandOver(to)
	}
	s.cluster.Periods.Rename(renamedPeriods, s.doc.Windows())
}

// PastSlots is what the process before had taken of the sliding windows and buckets of a standalone node.
type PastSlots struct {
	At      int64 // when it ended
	Unknown bool  // it may have taken all
	Taken   map[string]lease.Taken
}

// ResumeSlots comes before the first Apply.
func (s *State) ResumeSlots(past PastSlots) { s.past = past }

// AssumedTaken is what a window still lacks because the process before may have taken all of it.
func (s *State) AssumedTaken(now int64, w config.Window) int64 {
	if !s.past.Unknown {
		return 0
	}
	return s.past.remainder(now, w).Units
}

// remainder is what is still taken at now.
func (p *PastSlots) remainder(now int64, w config.Window) lease.Taken {
	refillTime := float64(w.Sliding)
	if w.Sliding == 0 {
		refillTime = float64(w.Most/config.Unit) * float64(w.Den) / float64(max(w.Num, 1)) * float64(time.Second)
	}
	taken := p.Taken[w.Name]
	if p.Unknown {
		taken = lease.Taken{Units: int64(w.Most), Left: int64(refillTime)}
	}
	taken.Left -= now - p.At
	if taken.Left <= 0 {
		return lease.Taken{}
	}
	if w.Sliding == 0 {
		taken.Units = int64(math.Ceil(float64(w.Most) * min(float64(taken.Left)/refillTime, 1)))
	} else if taken.Units == 0 { // The process before had a bucket, and saved only the time.
		taken.Units = int64(w.Most)
	}
	return taken
}

// TakenSlots is what is taken of each sliding window and bucket of a standalone node.
func (s *State) TakenSlots(now int64) map[string]lease.Taken {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := map[string]lease.Taken{}
	for name, w := range s.buckets {
		if t := w.Taken(now); t.Left > 0 {
			all[name] = t
		}
	}
	return all
}

// ResumeRenamed gives a standalone node's window what the process before had taken under its former name. Call it only
// while Apply publishes.
func (s *State) ResumeRenamed(now int64, former string, w config.Window) {
	s.occupy(now, &s.past, former, w)
}

// CarryRenamed is ResumeRenamed for what this process has taken.
func (s *State) CarryRenamed(now int64, former string, w config.Window) {
	if b := s.buckets[former]; b != nil {
		s.occupy(now, &PastSlots{At: now, Taken: map[string]lease.Taken{former: b.Taken(now)}}, former, w)
	}
}

func (s *State) occupy(now int64, past *PastSlots, former string, w config.Window) {
	part := s.buckets[w.Name]
	w.Name = former
	if taken := past.remainder(now, w); part != nil && taken.Left > 0 {
		part.Occupy(now, taken)
	}
}

// bridgePauses keeps renamed accounts paused until the leader has moved their pauses.
func (s *State) bridgePauses(doc *config.Document, moves []period.Move) {
	accounts := map[string][]string{}
	for provider := range doc.Providers {
		for _, a := range doc.ProviderAccounts(provider) {
			accounts[wire.AccountClosure(a.Name)] = nil
		}
	}
	for _, m := range moves {
		name := wire.AccountClosure(m.To.Account)
		accounts[name] = append(accounts[name], wire.AccountClosure(m.From.Account))
	}
	s.closures.Configure(doc.Revision, accounts)
}

type noPeriods struct{}

func (noPeriods) Period(now int64, _ config.Window) *lease.Period {
	return lease.NewPeriod(now, nil, false)
}

// window brings a window of an account into force, and returns what requests take from.
func (s *State) window(w config.Window, now int64) *lease.Window {
	if w.Kind == config.Period {
		return lease.NewPeriodWindow(s.periods.Period(now, w))
	}
	isNew := s.cluster == nil && s.buckets[w.Name] == nil
	part := s.part(w.Name, limit.Params{Num: w.Num, Den: w.Den, Burst: int64(w.Most / config.Unit)}, int64(w.Sliding), now)
	if taken := s.past.remainder(now, w); isNew && taken.Left > 0 {
		part.Occupy(now, taken)
	}
	return part
}

// Statements are the limits that providers have stated, by window.
func (s *State) Statements() map[string]config.Statement {
	all := map[string]config.Statement{}
	for window, stated := range s.closures.Statements() {
		all[window] = config.Statement{Limit: config.Units(stated.Limit), Configured: config.Units(stated.Configured)}
	}
	return all
}
