package period

import (
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/period/internal/standby"
)

// Nodes must keep serving while the leader is unavailable. So the leader sets a part of the period aside
// for each node: its standby share, granted by a lease called a "promise". This file connects the ledger
// with package standby, which has the rules.

// Lead is how long a deposed leader may still lead, and make promises, after a takeover.
const Lead = standby.Lead

// standbyBound is 15 % of a day or a longer period. A shorter one soon gives a vanished node's share back by itself.
func standbyBound(w config.Window) int64 {
	if length := w.Calendar.Length; length > 0 && length < 24*time.Hour {
		return 0
	}
	return int64(w.Limit) * 15 / 100
}

// StandbyShare is each node's share at the beginning of a period, in thousandths of a unit, if that many
// nodes have even traffic. It is 0 if that would not pay for one usual request.
func StandbyShare(w config.Window, nodes int) int64 {
	p := Of(w)
	return (&standby.Window{Limit: p.Limit, Usual: p.usual(), Most: p.Standby, Bound: p.StandbyBound}).EvenShare(nodes)
}

// WithoutStandby counts the nodes that get no standby share because the window, of any kind, is too small
// to give each one usual request.
func WithoutStandby(w config.Window, nodes int) int {
	switch {
	case nodes == 0 || w.OnDisconnect == config.DisconnectClosed:
		return 0
	case w.Kind != config.Period:
		return nodes - quota.Owners(int64(w.Most), max(int64(w.Usual), 1), nodes)
	case StandbyShare(w, nodes) == 0:
		return nodes
	}
	return 0
}

// NodesWithoutStandby lists the nodes that get no standby share even of an unused period, as the
// shares are divided at present.
func (l *Ledger) NodesWithoutStandby(now time.Time) []string {
	return l.standby.NodesWithoutShare(now, new(l.standbyWindow()))
}

// standbyWindow is the snapshot of the ledger that package standby reads.
func (l *Ledger) standbyWindow() standby.Window {
	lackingStock := max(l.allStocks()-l.units.Free()-l.held, 0)
	nodes := 0
	if l.params.Sparse {
		nodes = l.clusterSize
	}
	return standby.Window{
		Limit: l.params.Limit, Usual: l.usual(), Most: l.params.Standby, Bound: l.params.StandbyBound, Nodes: nodes,
		Hold: time.Duration(l.params.Hold), Valid: time.Duration(l.promiseHold()),
		Number: l.period.Number, End: l.period.End, Length: l.usualLength,
		Rest: l.rest(), KeptBack: l.shortfall + l.carried.shortfall + lackingStock + 2*l.reserve(),
		OtherNames: l.carried.standby, OtherNamesWait: l.carried.shortfall > 0,
		Retired: l.retired, Closed: l.closed,
		Writing: l.units.IsWriting(), TryingSince: l.units.TryingSince(),
	}
}

func (l *Ledger) process(node string) standby.Process {
	if a := l.accounts[node]; a != nil {
		return a
	}
	return nil
}

// promised sums the promises under all names of the window.
func (l *Ledger) promised() standby.Totals { return l.standby.Totals().Plus(l.carried.standby) }

// planPromises decides the promises of the next record, which should also reserve amount for requests.
func (l *Ledger) planPromises(now time.Time, amount int64) standby.Plan {
	l.standby.Review(now)
	plan := l.standby.Plan(now, new(l.standbyWindow()), amount)
	l.news = append(l.news, plan.Recall...)
	return plan
}

func (l *Ledger) applyPromiseReport(now time.Time, a *account, follows bool, r quota.PeriodReport) {
	l.standby.EndIdleShare(a.node)
	if r.Standby == nil {
		return
	}
	var booking standby.Booking
	a.share, booking = l.standby.Receive(now, standby.Report{
		PromiseReport: *r.Standby, Node: a.node, Process: a, Share: a.share, Follows: follows, EarlierPeriod: r.Number < l.period.Number,
	}, l.open)
	// While the node was silent, the provider's counter may have shown its spending as foreign use. Take that back,
	// so that it counts once. If this takes back too much, the next count corrects it.
	l.period.takeBackCounted(booking.MaybeForeign, 0)
	// Unsettled is only an upper bound. With estimates, unsettled units may go to other requests
	// (withheldUnsettled), so booking it could free spent units.
	if !l.params.Estimated {
		l.recovery.AddUnsettled(booking.Unsettled)
		l.recovery.Orphan(booking.Unsettled)
	}
}

// Draining says whether a node is going out of service. Its promise is then recalled, so that no
// units are lost if it stops while no leader can receive its last report.
func (l *Ledger) Draining(node string, draining bool) {
	if a := l.accounts[node]; a != nil && a.share != nil {
		l.standby.SetDraining(a.share, draining)
	}
}

// isShort reports whether the periods last a minute or less.
func (l *Ledger) isShort() bool { return l.usualLength <= time.Minute }

// promiseHold is how long a promise is valid. With LostAfter, a promise of a long period lasts until
// the last period that it covers has ended. Its amount stays the same.
func (l *Ledger) promiseHold() int64 {
	switch {
	case l.ReleasesLost():
		return quota.LongHold
	case l.params.LostAfter:
		return quota.Promise{Hold: l.params.Hold + 2*int64(l.usualLength)}.Sane().Hold
	}
	return l.params.Hold
}

// terms adds the details that a node needs to use a promise without a leader: how much to reserve at a
// time, and the numbers of the coming periods.
func (l *Ledger) terms(p quota.Promise) *quota.PromiseTerms {
	t := &quota.PromiseTerms{Promise: p, Limit: l.params.Limit}
	t.Step = min(l.batch(1)/int64(max(l.standby.Live(), 1))/unit*unit, maxGrant)
	if p.Next == 0 {
		return t
	}
	begin := l.period.End
	number, end := l.params.Rule(begin)
	length := end.Sub(time.Unix(number, 0))
	t.First, t.Seconds, t.Count = max(number, l.period.Number+1), int64(length/time.Second), 1
	reach := p.Hold
	if l.ReleasesLost() {
		// A node avoids both ends of each period by its possible clock drift. The drift of a whole LongHold would
		// leave nothing of a short period, so bound it.
		t.MaxMargin = max(l.params.Hold/quota.Drift, int64(length/30))
	} else if l.params.LostAfter {
		reach = min(reach, l.params.Hold)
	}
	more := int64(time.Duration(reach) / length)
	last, end := l.params.Rule(begin.Add(time.Duration(more) * length))
	// Promise several periods only if they are equally long, which a change to summer time prevents.
	if last == t.First+more*t.Seconds && end.Unix() == last+t.Seconds {
		t.Count += more
	}
	return t
}
