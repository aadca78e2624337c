package period

import (
	"time"

	"apiproxy.internal/shared/quota"
)

// Reserved units rest at the leader and the nodes, and a crash must not book them as used. So the
// record also has balances (quota.Balances): the leader's free units, and each node's net, which is
// what it has received from all leaders less what it has returned.
//
// Only a write changes the sum of the free units and the nets. So when all listed nodes follow the
// next leader, and have told it their nets, the rest of that sum is unspent and no node can get it
// from the earlier leader any more. The next leader then recovers it. Three rules make that safe:
//
//   - A ledger grants units only to nodes that its record lists. The write that adds a node raises
//     the reserved sum, so an older record that lacks it is recognized after a restore.
//   - A ledger recovers units only by a successful write.
//   - A ledger that finds another writer's record gives up its free units, because that writer has
//     inherited them. It also takes nothing back from reports that are older than that record.
//
// If a listed node has crashed, nobody knows what it spent after the last write. The rest is then
// unsettled: it shows as unaccounted, and not as used.

// balances is what a ledger knows about the balances of its window.
type balances struct {
	// inherited is the free units of earlier leaders, corrected by the nets that nodes have reported
	// since. It can be negative until awaited is empty.
	inherited int64
	// awaited has the entries of earlier leaders' nodes that have not followed this ledger yet.
	awaited map[string]quota.NodeBalance
	// dead has those of the awaited nodes that are proven dead.
	dead map[string]bool
	// awaitedSince is when the ledger began to wait for them. Zero means just now.
	awaitedSince time.Time
	// doubtful is true if inherited may include spent units.
	doubtful bool
	// recovering is the part of inherited that the write in progress recovers.
	recovering int64
	// written is true once a write of this ledger has succeeded.
	written bool
	// otherTotal is the reserved sum of the last record that another writer stored while this ledger ran.
	otherTotal int64
	// closing is true once a write has begun after Close, and so has PeriodRecord.Held.
	closing bool
	// urgent is true if a node waits to be listed.
	urgent bool
	// stored summarizes the record that the store last returned. reviewedAt is when it was last
	// compared with the ledger, and reviewedUse what requests had settled by then.
	stored      balanceSummary
	reviewedAt  time.Time
	reviewedUse int64
}

// nodeBalance is the part of an account that concerns the balances.
type nodeBalance struct {
	// series and earlier are from the newest report. See quota.PeriodReport.
	series  uint64
	earlier int64
	// older is true if the node's release reports no net for this window. Nothing can be recovered
	// then, so the window has neither balances nor stock.
	older bool
	// followed is true once the node has followed this ledger. reconciled is true if it has done so
	// since the ledger last inherited a record.
	followed, reconciled bool
	// listed is true while both the stored record and the write in progress have the node. listing is
	// true while the write in progress has it.
	listed, listing bool
	// left is true after the node's last report, and dead once its end is proven.
	left, dead bool
	// givenUp is true while the node's units count as unsettled. unsettled is their amount.
	givenUp   bool
	unsettled int64
}

// balanceSummary changes whenever a record would show a successor something else.
type balanceSummary struct {
	unspent, unsettled int64
	nodes              int
}

func summarize(b *quota.Balances, unsettled int64) balanceSummary {
	s := balanceSummary{unsettled: unsettled}
	if b == nil {
		return s
	}
	s.unspent = b.Free
	s.nodes = len(b.Nodes)
	for _, n := range b.Nodes {
		s.unspent += n.Unspent
	}
	return s
}

// inherit takes over the balances of another writer's record of the current period.
func (l *Ledger) inherit(found quota.PeriodRecord) {
	before := l.balances
	l.free = 0
	l.period.Unsettled = min(max(found.Unsettled, 0), quota.MaxTotal)
	l.period.Balances = nil
	l.balances = balances{written: before.written, stored: summarize(found.Balances, found.Unsettled)}
	for _, a := range l.accounts {
		a.reconciled = false
		a.listed = false
		a.listing = false
	}
	var stored quota.Balances
	if found.Balances != nil {
		stored = found.Balances.Sane()
	}
	b := &l.balances
	b.inherited = stored.Free
	// If two leaders write in turn, a late report may show a net that has changed at the other one.
	b.doubtful = stored.Doubtful || before.written
	b.awaited = make(map[string]quota.NodeBalance, len(stored.Nodes))
	b.dead = map[string]bool{}
	for _, n := range stored.Nodes {
		b.awaited[n.Node] = n
	}
	for node, held := range l.heldAtStop { // Older releases leave these units out of the balances.
		entry := b.awaited[node]
		entry.Node = node
		entry.Unspent = max(entry.Unspent, min(held, quota.MaxTotal))
		b.awaited[node] = entry
	}
	l.concludeInheritance()
}

// beginBalances moves to a later period, in which nobody has anything yet.
func (l *Ledger) beginBalances() {
	l.balances = balances{}
	for _, a := range l.accounts {
		a.earlier = 0
		a.unsettled = 0
		a.listed = false
		a.listing = false
	}
}

// disinherit forgets the balances of a record that has turned out to be outdated.
func (l *Ledger) disinherit() {
	l.balances.inherited = 0
	l.balances.recovering = 0
	l.balances.awaited = nil
}

// reconcile applies a report to the balances. It comes before the units that the report returns are
// taken back.
func (l *Ledger) reconcile(a *account, obeys bool, r quota.PeriodReport) {
	l.period.Unsettled = max(l.period.Unsettled-a.unsettled, 0)
	a.unsettled = 0
	a.givenUp = false
	a.dead = false
	a.left = false
	if !obeys || r.Number > l.period.Number || l.predatesOtherWriter(r) {
		return
	}
	var brought int64 // The node has these units from elsewhere, so they are not lost.
	a.series = r.Series
	a.earlier = 0
	if r.Number == l.period.Number {
		a.earlier = r.Earlier
		if !a.followed {
			brought = max(r.Level+r.Estimates+r.Returned-a.returned, 0)
		}
		if !l.params.Estimated { // What no leader has granted is from the standby share.
			brought = min(brought, max(r.Earlier, 0))
		}
	}
	a.followed = true
	if a.reconciled {
		return
	}
	a.reconciled = true

	b := &l.balances
	entry, awaited := b.awaited[a.node]
	delete(b.awaited, a.node)
	switch {
	case !awaited:
		l.period.Unsettled = max(l.period.Unsettled-brought, 0)
	case entry.Series != 0 && entry.Series == r.Series:
		b.inherited += entry.Net - a.net()
	case entry.Series == 0 && !l.params.Estimated: // What an older release has not brought counts as used.
	default: // The node has restarted, or its release reports no net.
		b.inherited += entry.Unspent - brought
		b.doubtful = true
	}
	l.concludeInheritance()
}

// predatesOtherWriter reports whether the node may have followed another leader since it sent the
// report. That leader has then recovered what the report returns.
func (l *Ledger) predatesOtherWriter(r quota.PeriodReport) bool {
	return r.Series != 0 && r.Number == l.period.Number && r.Total < l.balances.otherTotal
}

// continueBalance hands the balance of a node's previous process, which may be nil, to the next one
// if that reports the same series. The node has then stopped cleanly, although the ledger has not
// heard its last report, and nothing is unsettled.
func (l *Ledger) continueBalance(previous *account, r quota.PeriodReport) {
	if previous == nil || !previous.reconciled || previous.left || r.Series == 0 || r.Series != previous.series || r.Number != l.period.Number {
		return
	}
	l.period.Unsettled = max(l.period.Unsettled-previous.unsettled, 0)
	previous.givenUp = true
	b := &l.balances
	if len(b.awaited) == 0 {
		b.awaited = map[string]quota.NodeBalance{}
		b.dead = map[string]bool{}
		b.awaitedSince = time.Time{}
	}
	b.awaited[previous.node] = quota.NodeBalance{Node: previous.node, Series: previous.series, Net: previous.net(), Unspent: max(previous.has, 0)}
}

// net is the most that the node has received from all leaders, less what it has returned.
func (a *account) net() int64 { return a.earlier + a.granted - a.returned }

// overhearNet applies the last report of a process that has ended without following this ledger.
func (l *Ledger) overhearNet(node string, r quota.PeriodReport) {
	b := &l.balances
	entry := b.awaited[node]
	if entry.Series == 0 || entry.Series != r.Series || r.Number != l.period.Number {
		return
	}
	delete(b.awaited, node)
	b.inherited += entry.Net - (r.Earlier + r.Received - r.Returned)
	l.concludeInheritance()
}

// concludeInheritance books doubtful units as unsettled once no node is awaited.
func (l *Ledger) concludeInheritance() {
	b := &l.balances
	if len(b.awaited) > 0 {
		return
	}
	b.inherited = min(max(b.inherited, 0), l.Reserved())
	if b.doubtful {
		l.period.Unsettled += b.inherited
		b.inherited = 0
		b.doubtful = false
	}
}

// markDead notes that a node will settle nothing more. The next Tick acts on that, because the
// node's last report may still follow.
func (l *Ledger) markDead(node string) {
	_, awaited := l.balances.awaited[node]
	if awaited {
		l.balances.dead[node] = true
	}
	if a := l.accounts[node]; a != nil {
		a.dead = true
	}
}

// giveUpAwaited stops waiting for the nodes that are dead or have been silent for too long.
func (l *Ledger) giveUpAwaited(now time.Time) {
	b := &l.balances
	if b.awaitedSince.IsZero() {
		b.awaitedSince = now
	}
	for node, entry := range b.awaited {
		if b.dead[node] || now.Sub(b.awaitedSince) > stalled {
			delete(b.awaited, node)
			b.inherited += entry.Unspent
			b.doubtful = true
		}
	}
	l.concludeInheritance()
}

// giveUp stops expecting that a silent node will settle its estimates.
func (l *Ledger) giveUp(a *account) {
	l.lose(a)
	if !a.givenUp && !a.older {
		a.unsettled = a.estimates + max(a.has, 0)
		l.period.Unsettled += a.unsettled
	}
	a.givenUp = true
	l.applyForPermit(a, quota.PeriodReport{})
	l.setEstimates(a, 0)
}

// AfterCrash returns a record as it reads when all nodes that it lists have ended.
func AfterCrash(r quota.PeriodRecord) quota.PeriodRecord {
	if r.Balances != nil {
		r.Unsettled += max(summarize(new(r.Balances.Sane()), 0).unspent, 0)
		r.Balances = nil
	}
	return r
}

// outstanding is what may still come back: the estimates in flight, and what this ledger may
// recover from earlier ones.
func (l *Ledger) outstanding() int64 {
	inherited := l.balances.inherited
	for _, n := range l.balances.awaited {
		inherited += n.Unspent
	}
	return l.estimates + max(inherited, 0)
}

// unsettled is what crashes have left unsettled, under all names of the window.
func (l *Ledger) unsettled() int64 { return l.period.Unsettled + l.carried.unsettled }

// withheldUnsettled is the part of unsettled that no request gets. With known prices that is all of
// it. The real cost is usually a small part of an estimate, so there it is at most a tenth of the limit.
func (l *Ledger) withheldUnsettled() int64 {
	if l.params.Estimated {
		return min(l.unsettled(), l.params.Limit/10)
	}
	return l.unsettled()
}

// heldBySilent is what nodes had in hand when they fell silent, until they are given up.
func (l *Ledger) heldBySilent() (sum int64) {
	for _, a := range l.accounts {
		if a.heard.IsZero() && !a.givenUp && !a.older {
			sum += max(a.has, 0)
		}
	}
	return sum
}
