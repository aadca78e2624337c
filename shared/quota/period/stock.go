package period

import (
	"slices"
	"time"

	"apiproxy.internal/shared/quota"
)

// The usual request should not wait for the leader. So each node holds some units in advance, its stock. The ledger
// recalls them when a request cannot be paid otherwise. It also keeps a reserve of units that need no further
// write. A crash can leave all these unaccounted, so the reserve follows recent use, up to 0.2 % of the limit
// (Limit/ahead). l.users counts the active nodes.

const (
	// stockRequests is how many usual requests each node holds, even without demand. A window with
	// fewer than leastStockRequests for each node stays with the leader.
	stockRequests      = 3
	leastStockRequests = 2
	// reservedSeconds is how many seconds of recent use are reserved.
	reservedSeconds = 5
	// batchRequests is how many usual requests for each node a window without stock keeps reserved; see batch.
	batchRequests = 64
	// maxGrant bounds what a node gets in advance, or reserves from its standby share at once. Its bucket has room
	// for ten times as much.
	maxGrant = quota.MaxCapacity / quota.Token * unit / 10
)

// reserve is how many unspent units to keep reserved, beside the stocks and the cost of waiting requests.
func (l *Ledger) reserve() int64 {
	if !l.hasStock() { // Without stock, each rare request would wait for a write.
		return l.batch(max(l.users, 1))
	}
	room := max(l.params.Limit/ahead-l.allStocks(), 0) / unit * unit
	return min(l.forRecentUse(0), room)
}

// batch is the reserve of a window without stock. With known prices it has a minimum even without demand. That
// grows with the number of nodes, or each node's part would be too small to hand out.
func (l *Ledger) batch(nodes int) int64 {
	if l.params.Estimated {
		return l.forRecentUse(0)
	}
	return l.forRecentUse(int64(nodes) * batchRequests * l.usual())
}

// forRecentUse sizes a reserve by recent demand and bursts, or by least if that is more, up to 0.2 % of the limit.
// It returns whole units, because a lost fraction would cost a small window a whole request.
func (l *Ledger) forRecentUse(least int64) int64 {
	most := l.params.Limit / ahead
	recent := reservedSeconds * min(l.demand, most)
	return min(most, max(recent, least, l.burst)) / unit * unit
}

// hasStock is false for budgets, whose idle callers must cost nothing, and for estimates, which have no usual size.
func (l *Ledger) hasStock() bool {
	return !l.params.Sparse && !l.params.Estimated
}

// stock is the amount that each node holds regardless of its demand.
func (l *Ledger) stock() int64 {
	if !l.hasStock() || l.users == 0 || l.retired || l.recallsStock || l.mayBeCrashLooping() {
		return 0
	}
	left := l.reachable() + l.units.Spare() + l.units.Free() + l.held - l.owed
	if l.params.Standby == 0 { // The node is standalone, or must not go on without a leader.
		left = min(left, l.params.Limit/ahead)
	}
	requests := min(left/int64(l.users)/l.usual(), stockRequests)
	if requests < leastStockRequests {
		return 0
	}
	return min(requests*l.usual(), maxGrant)
}

// mayBeCrashLooping reports whether the only node has had no request since a crash. It gets no stock
// until then, or each further crash would lose more.
func (l *Ledger) mayBeCrashLooping() bool {
	return l.users == 1 && !l.requested && l.recovery.Unsettled()+l.recovery.Outstanding() > 0
}

func (l *Ledger) allStocks() int64 { return l.stock() * int64(l.users) }

// holding returns the units that a node should hold, and the level above which it returns them.
func (l *Ledger) holding(a *account) (target, keep int64) {
	if a.activity != active || l.retired || l.recallsStock {
		return 0, 0
	}
	stock := l.stock()
	allowance := l.allowance(a)
	return max(stock, allowance), max(stock, allowance+allowance/2)
}

// allowance is the amount that a busy node may hold instead of its stock. Half of the reserve is divided for that:
// a quarter of it evenly, the rest by demand. It is 0 if that is only a few requests, or if the period is nearly
// spent.
func (l *Ledger) allowance(a *account) int64 {
	reserve := l.reserve()
	if l.reachable()+l.units.Spare() < 2*reserve {
		return 0
	}
	part := 1 / float64(4*l.users)
	if l.demand > 0 {
		part += 3 * float64(a.demand) / float64(4*l.demand)
	}
	allowance := min(int64(part*float64(reserve/2)), maxGrant)
	if allowance < quota.ThinBurst*l.usual() {
		return 0
	}
	return allowance - allowance%unit
}

// provide refills a node for its next requests, unless waiting requests need the units.
func (l *Ledger) provide(a *account) {
	target, _ := l.holding(a)
	if a.has < target-target/4 && a.isListed() && l.shortfall == 0 && l.mayStock(a, target-a.has) {
		l.grant(a, min(target-a.has, l.spendable()))
	}
}

// recallStock begins or ends the recall of all stock for a waiting request. Nodes in l.news get a
// response at once.
func (l *Ledger) recallStock(needed bool) {
	if needed && !l.recallsStock {
		first := len(l.news)
		for node, a := range l.accounts {
			if a.has > 0 {
				l.news = append(l.news, node)
			}
		}
		slices.Sort(l.news[first:]) // The simulation has to be repeatable.
	}
	l.recallsStock = needed
}

// stockMayExplain reports whether a provider's count t may exceed our total only because nodes have not
// reported spent stock yet. Reports can be delayed, so only one that acknowledges a response sent after
// the count arrived is new enough.
func (l *Ledger) stockMayExplain(now time.Time, t *told) bool {
	doubtful := l.recovery.Unsettled() + l.period.Failed
	surplus := t.count.Used - l.used() + doubtful
	if surplus <= 0 || now.Sub(t.heard) > silence {
		return false
	}
	var unconfirmed int64
	for _, a := range l.accounts {
		if a != t.by && a.share != nil && !a.heard.IsZero() && a.share.ConfirmedStamp() < t.heard.UnixNano() {
			unconfirmed += max(a.has, 0)
		}
	}
	return unconfirmed > 0 && surplus <= unconfirmed+doubtful
}
