package standby

import (
	"math"
	"time"

	"apiproxy.internal/shared/quota"
)

// In an outage each node has only its promise (standby lease), so busy nodes need larger ones. This file
// computes each node's target from its recent usage.

// maxShares bounds the promises of a window, because every write of the record stores them all.
const maxShares = 256

// EvenShare is each node's promise at the beginning of a period, if that many nodes have even traffic. It
// needs only Limit, Usual, Most and Bound.
func (w *Window) EvenShare(nodes int) int64 { return w.split(w.promisable(w.Limit, 0, nodes), nodes) }

// promisable is the part of a remainder that may be promised. A sixteenth is kept back, so that requests
// can be served without recalling a promise. taken is the units that other shares withhold.
func (w *Window) promisable(remainder, taken int64, nodes int) int64 {
	left := remainder - taken
	return max(min(w.Most, left-left/16, w.allowance(taken, nodes)), 0)
}

// split is one node's equal part of a total, rounded down to whole usual requests.
func (w *Window) split(total int64, nodes int) int64 {
	share := total / int64(min(max(nodes, 1), maxShares))
	return share - share%w.Usual
}

// targetTotals is the desired sum of the live nodes' promises, for the current period and for each later
// one.
func (s *Shares) targetTotals(now time.Time, w *Window) (current, next int64) {
	if w.Retired {
		return 0, 0
	}
	current = w.promisable(w.Rest-w.KeptBack, s.totals.Silent+w.OtherNames.Withheld, s.live)
	// If a node falls silent, its promise for a later period is withheld from the other nodes in that
	// period, although it may be dead. So it is made only when the boundary falls within Hold, plus a margin.
	if w.End.Sub(now) <= w.Hold+time.Minute {
		next = w.promisable(w.Limit, s.totals.SilentNext+w.OtherNames.WithheldNext, s.live)
	}
	return current, next
}

// target is the promise that a node should have.
func (s *Shares) target(now time.Time, w *Window, share *Share) quota.Promise {
	if w.Retired || w.Most == 0 || share.draining {
		return quota.Promise{}
	}
	current, next := s.targetTotals(now, w)
	return quota.Promise{Ceiling: share.reserved + s.partOf(now, w, share, current), Next: s.partOf(now, w, share, next), Hold: int64(w.Valid)}
}

// NodesWithoutShare lists the live nodes whose part of a whole period does not pay for one usual
// request. It is empty if the window has no standby shares by its configuration.
func (s *Shares) NodesWithoutShare(now time.Time, w *Window) (nodes []string) {
	if w.Most == 0 {
		return nil
	}
	for _, share := range s.all {
		if share.isLive() && s.partOf(now, w, share, w.promisable(w.Limit, 0, s.live)) == 0 {
			nodes = append(nodes, share.node)
		}
	}
	return nodes
}

// isLive reports whether the share takes part in the division.
func (share *Share) isLive() bool { return !share.ended && !share.isSilent() && !share.draining }

const (
	// divideEvery keeps the division off the path of most reports.
	divideEvery = time.Second
	// usageTime is the time over which usage is averaged. It is long because each move of a promise
	// costs a write.
	usageTime = 30 * time.Second
)

// division is how promises are divided among the live shares, by recent usage.
type division struct {
	// at is when it was made, and number identifies the period at that time.
	at     time.Time
	number int64
	shares map[*Share]shareUsage
	total  int64
}

// shareUsage is a live share's usage, in thousandths of a unit, and its weight (parts) in a division.
type shareUsage struct {
	// spent is the node's spending in the period, and recent a decaying sum of its increases.
	spent  int64
	recent float64
	parts  int64
}

// partOf is a share's part of a total, rounded down to whole usual requests.
func (s *Shares) partOf(now time.Time, w *Window, share *Share, total int64) int64 {
	d := &s.division
	if now.Sub(d.at).Abs() >= divideEvery || len(d.shares) != s.live {
		s.divide(now, w)
	}
	usage, found := d.shares[share]
	isOneEach := total/w.Usual == int64(s.live) // Unequal parts would leave a node without a request.
	if !found || isOneEach || s.live > maxShares || w.EvenShare(s.live) == 0 {
		return w.split(total, s.live)
	}
	part := total/d.total*usage.parts + total%d.total*usage.parts/d.total // total*parts/d.total, without overflow.
	return part - part%w.Usual
}

func (s *Shares) divide(now time.Time, w *Window) {
	before := s.division
	d := division{at: now, number: w.Number, shares: make(map[*Share]shareUsage)}
	decay := math.Exp(-now.Sub(before.at).Abs().Seconds() / usageTime.Seconds())
	var live []*Share
	var requests []float64
	for _, share := range s.all {
		if !share.isLive() {
			continue
		}
		var usage shareUsage
		if share.process != nil {
			usage.spent = share.process.Spent()
		}
		if last, found := before.shares[share]; found {
			if before.number != d.number {
				last.spent = 0
			}
			usage.recent = max(last.recent+float64(usage.spent-last.spent), 0) * decay
		}
		d.shares[share] = usage
		live = append(live, share)
		requests = append(requests, usage.recent/float64(w.Usual))
	}

	// A promise has to last until the period or the hold ends. DivideByUsage needs the number of requests that all
	// promises can serve in usageTime at that pace.
	lasts := max(min(w.Hold, w.Length), time.Second)
	size := w.promisable(w.Limit, 0, s.live) / w.Usual
	parts, total := quota.DivideByUsage(requests, float64(size)*usageTime.Seconds()/lasts.Seconds(), size)
	for i, share := range live {
		usage := d.shares[share]
		usage.parts = parts[i]
		d.shares[share] = usage
	}
	d.total = total
	s.division = d
}
