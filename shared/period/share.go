package period

import (
	"math"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota"
)

// maxStandbyShares bounds the promises of a window, because every write of the record stores them
// all.
const maxStandbyShares = 256

// StandbyShare is what each node is promised at the beginning of a period, in thousandths of a
// unit, if that many nodes have even traffic. It is 0 if that would not pay for one usual request.
func StandbyShare(w config.Window, nodes int) int64 {
	p := Of(w)
	return p.split(p.promisable(p.Limit), nodes)
}

// WithoutStandby is the number of nodes, out of the given number, that get no standby share of a
// window because the window is too small to give each node one usual request. The window may be of
// any kind.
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

// promisable is how much of what is left may be promised. A sixteenth is kept back, so that
// requests can be served without recalling a promise.
func (p Params) promisable(left int64) int64 { return max(min(p.Standby, left-left/16), 0) }

// split is one node's equal part of a total, rounded down to whole usual requests.
func (p Params) split(total int64, nodes int) int64 {
	share := total / int64(min(max(nodes, 1), maxStandbyShares))
	return share - share%p.usual()
}

func (p Params) usual() int64 {
	if p.Usual <= 0 {
		return unit
	}
	return p.Usual
}

// targetTotals is what the live nodes together should be promised, of the current period and of
// each later one.
func (l *Ledger) targetTotals(now time.Time) (current, next int64) {
	if l.retired {
		return 0, 0
	}
	s, c := &l.standby, &l.carried.standby
	lackingStock := max(l.allStocks()-l.free-l.held, 0)
	current = l.params.promisable(l.reachable() - (c.withheld - c.silent) - s.shortfall - c.shortfall - lackingStock - 2*l.reserve())
	// A promise for later periods is withheld from them before any leader knows what became of
	// the node. So it is made only when the boundary is near enough to fall within Hold.
	if l.period.End.Sub(now) <= time.Duration(l.params.Hold)+time.Minute {
		next = l.params.promisable(l.params.Limit - s.silentNext - c.withheldNext)
	}
	return current, next
}

// target is the promise that a node should have.
func (l *Ledger) target(now time.Time, share *standbyShare) quota.Promise {
	if l.retired || l.params.Standby == 0 || share.draining {
		return quota.Promise{}
	}
	current, next := l.targetTotals(now)
	return quota.Promise{Ceiling: share.reserved + l.partOf(now, share, current), Next: l.partOf(now, share, next), Hold: l.promiseHold()}
}

const (
	// divideEvery keeps the division off the path of most reports.
	divideEvery = time.Second
	// usageTime is the time over which usage is averaged. It is long because each move of a promise
	// costs a write.
	usageTime = 30 * time.Second
)

// division is how promises are divided among the live shares, by what their nodes have spent lately.
type division struct {
	// at is when it was made, and number the period then.
	at     time.Time
	number int64
	shares map[*standbyShare]shareUsage
	// total is the sum of the parts.
	total int64
}

// shareUsage is a live share's place in a division. Amounts are thousandths of a unit.
type shareUsage struct {
	// spent is what the node had spent in the period, and recent a sum of that which decays.
	spent  int64
	recent float64
	parts  int64
}

// partOf is a share's part of a total, rounded down to whole usual requests.
func (l *Ledger) partOf(now time.Time, share *standbyShare, total int64) int64 {
	s, p := &l.standby, l.params
	d := &s.division
	if now.Sub(d.at).Abs() >= divideEvery || len(d.shares) != s.liveShares {
		l.divide(now)
	}
	usage, found := d.shares[share]
	if !found || s.liveShares > maxStandbyShares || p.split(p.promisable(p.Limit), s.liveShares) == 0 {
		return p.split(total, s.liveShares)
	}
	part := total/d.total*usage.parts + total%d.total*usage.parts/d.total
	return part - part%p.usual()
}

// divide brings the usage of the live shares up to date, and divides by it.
func (l *Ledger) divide(now time.Time) {
	before := l.standby.division
	d := division{at: now, number: l.period.Number, shares: make(map[*standbyShare]shareUsage)}
	decay := math.Exp(-now.Sub(before.at).Abs().Seconds() / usageTime.Seconds())
	var live []*standbyShare
	var requests []float64
	for _, share := range l.standby.shares {
		if share.ended || share.silent || share.draining {
			continue
		}
		var usage shareUsage
		if a := share.account; a != nil {
			usage.spent = a.granted - a.returned - a.has
		}
		if last, found := before.shares[share]; found {
			if before.number != d.number {
				last.spent = 0
			}
			usage.recent = max(last.recent+float64(usage.spent-last.spent), 0) * decay
		}
		d.shares[share] = usage
		live = append(live, share)
		requests = append(requests, usage.recent/float64(l.usual()))
	}

	// A promise has to last until the period or the hold ends.
	lasts := max(min(time.Duration(l.params.Hold), l.usualLength), time.Second)
	size := l.params.promisable(l.params.Limit) / l.usual()
	parts, total := quota.DivideByUsage(requests, float64(size)*usageTime.Seconds()/lasts.Seconds(), size)
	for i, share := range live {
		usage := d.shares[share]
		usage.parts = parts[i]
		d.shares[share] = usage
	}
	d.total = total
	l.standby.division = d
}

// isLongHeld reports whether a promise covers all periods of quota.LongHold.
func (l *Ledger) isLongHeld() bool { return l.params.ReleasesLost && l.usualLength <= time.Minute }

// promiseHold is how long a promise lasts. A longer period's may be used until the last period that
// it is for has ended. Its amount does not depend on that.
func (l *Ledger) promiseHold() int64 {
	switch {
	case l.isLongHeld():
		return quota.LongHold
	case l.params.ReleasesLost:
		return quota.Promise{Hold: l.params.Hold + 2*int64(l.usualLength)}.Sane().Hold
	}
	return l.params.Hold
}

// terms adds to a promise what the node needs in order to use it without a leader: how much to
// reserve at a time, and the numbers that advance will give to the coming periods.
func (l *Ledger) terms(p quota.Promise) *quota.PromiseTerms {
	t := &quota.PromiseTerms{Promise: p, Limit: l.params.Limit}
	t.Step = min(l.batch(1)/int64(max(l.standby.liveShares, 1))/unit*unit, mostPiece)
	if p.Next == 0 {
		return t
	}
	begin := l.period.End
	number, end := l.params.Rule(begin)
	length := end.Sub(time.Unix(number, 0))
	t.First, t.Seconds, t.Count = max(number, l.period.Number+1), int64(length/time.Second), 1
	reach := p.Hold
	if l.isLongHeld() {
		t.MaxMargin = max(l.params.Hold/quota.Drift, int64(length/30))
	} else if l.params.ReleasesLost {
		reach = min(reach, l.params.Hold)
	}
	more := int64(time.Duration(reach) / length)
	last, end := l.params.Rule(begin.Add(time.Duration(more) * length))
	if last == t.First+more*t.Seconds && end.Unix() == last+t.Seconds { // Otherwise the clocks change in between, and the periods differ in length.
		t.Count += more
	}
	return t
}

func minPromise(a, b quota.Promise) quota.Promise {
	return quota.Promise{Ceiling: min(a.Ceiling, b.Ceiling), Next: min(a.Next, b.Next), Hold: min(a.Hold, b.Hold)}
}

func maxPromise(a, b quota.Promise) quota.Promise {
	return quota.Promise{Ceiling: max(a.Ceiling, b.Ceiling), Next: max(a.Next, b.Next), Hold: max(a.Hold, b.Hold)}
}

// inLaterPeriod is what a promise amounts to once a boundary has passed.
func inLaterPeriod(p quota.Promise) quota.Promise {
	p.Ceiling = p.Next
	return p
}
