package lease

import (
	"sync/atomic"

	"apiproxy.internal/shared/quota"
)

// Callers compete for a short period in its ledger (priority.go of package period). For that, the node counts and
// reports what each asks for and gets.

// callerCounts are one caller's counts at a period, in thousandths of a unit. The queue's lock guards the fields
// that are not atomic.
type callerCounts struct {
	// asked and used are the quota.Tally of the current period, and last is that of the one before.
	asked, used atomic.Int64
	last        quota.Tally
	// reported is the newest entry of a report, and reportedAt the first report that had it. Reports can be lost, so
	// they repeat the entry until the leader has responded to one of them.
	reported   quota.CallerUse
	reportedAt int64
}

// callerUses returns quota.PeriodReport.Callers. The period's lock must be held.
func (p *Period) callerUses(now int64) (uses []quota.CallerUse) {
	q := &p.queue
	if q.callers.byCaller.Load() == nil {
		return nil
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.followPeriod(now, p.piece.Load().number)
	for _, c := range *q.callers.byCaller.Load() {
		if c.is(paced) && now >= q.callers.terms.until {
			c.endCeiling(now)
		}
		if q.callers.shape.Rate == 0 { // A reload has made the period long.
			continue
		}
		n := &c.counts
		use := quota.CallerUse{Caller: quota.Caller(c.Caller), Now: quota.Tally{Asked: n.asked.Load(), Used: n.used.Load()}, Last: n.last}
		isNew := use.Now != n.reported.Now || use.Last != n.reported.Last
		if isNew {
			use.Asks = use.Now.Asked > 0 && use.Now != n.reported.Now
			n.reported, n.reportedAt = use, now
		}
		isUnconfirmed := isNew || n.reportedAt > p.answered
		if isUnconfirmed || c.backlog > 0 || c.is(paced) {
			use.Asks = c.backlog > 0 || (isUnconfirmed && n.reported.Asks)
			uses = append(uses, use)
		}
	}
	return uses
}

// followPeriod begins the counts anew if the period has changed, and forgets idle callers. A request that waits
// through the reset counts as asked for in both periods. The queue's lock must be held.
func (q *queue) followPeriod(now, number int64) {
	if q.callers.number == number {
		return
	}
	q.callers.number = number
	q.forgetCallers(now, func(c *pacer) bool {
		n := &c.counts
		n.last = quota.Tally{Asked: n.asked.Swap(c.backlog / micro), Used: n.used.Swap(0)}
		n.reported = quota.CallerUse{}
		return n.last == quota.Tally{} && c.backlog == 0
	})
}

// reportAllCallers makes the next report list all counts, for a new leader.
func (q *queue) reportAllCallers() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if all := q.callers.byCaller.Load(); all != nil {
		for _, c := range *all {
			c.counts.reported = quota.CallerUse{}
		}
	}
}
