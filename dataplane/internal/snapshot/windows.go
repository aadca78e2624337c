package snapshot

import (
	"maps"
	"slices"

	"apiproxy.internal/dataplane/internal/admission/totals"
	"apiproxy.internal/dataplane/internal/lease"
	"apiproxy.internal/dataplane/internal/limit"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/period"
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
	return s.part(w.Name, limit.Params{Num: w.Num, Den: w.Den, Burst: int64(w.Most / config.Unit)}, int64(w.Sliding), now)
}
