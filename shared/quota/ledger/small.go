package ledger

import (
	"math"
	"math/bits"

	"apiproxy.internal/shared/quota"
)

// The demand in a report covers two seconds, which at a few requests a second is mostly chance. So the
// standby shares of a small limit (see isSmall) follow each node's usage over a longer time.

const (
	// divideEvery keeps the division off the path of most reports.
	divideEvery = quota.Second
	// Usage is averaged over the longest of minUsageTime, the limit's window, and the time in which the
	// limit allows minUsageRequests usual requests.
	minUsageTime     = 5 * quota.Second
	minUsageRequests = 30
	// One report adds at most maxRequestsPerReport usual requests to a node's usage, plus a tick's worth of
	// the whole rate. A single expensive request says little about the coming traffic.
	maxRequestsPerReport = 8
)

// addUsage counts the tokens that a node has admitted since its previous report.
func (l *Ledger) addUsage(m *member, r quota.Report) {
	if r.Admitted == m.admitted || !l.isSmall() {
		return
	}
	admitted := float64(int64(r.Admitted-m.admitted)) * quota.Token
	most := maxRequestsPerReport*float64(l.params.One()) + float64(accrued(l.wholeRate()/1000, quota.Tick))
	m.usage += min(max(admitted, 0), max(most, quota.Token))
}

// usageTime is the time over which usage is averaged, in nanoseconds.
func (l *Ledger) usageTime() float64 {
	forRequests := minUsageRequests * float64(quota.TimeFor(l.params.One(), l.wholeRate()))
	return max(minUsageTime, float64(l.params.Window), forRequests)
}

// divideSmall sets each live node's smallShare, if a division is due. It leaves out the rate of silent
// nodes, which nobody else can get.
func (l *Ledger) divideSmall() {
	if l.at < l.divideAt {
		return
	}
	span := l.usageTime()
	decay := math.Exp(-float64(l.at-l.decayedAt) / span)
	l.decayedAt = l.at
	l.divideAt = l.at + divideEvery

	one := l.params.One()
	rate := l.rate
	live := make([]*member, 0, l.live)
	requests := make([]float64, 0, l.live)
	for _, m := range l.order {
		m.usage *= decay
		m.smallShare = 0
		if m.live {
			live = append(live, m)
			requests = append(requests, m.usage/float64(one))
		} else {
			rate = max(rate-m.held.Rate, 0)
		}
	}
	if rate == 0 {
		return
	}

	capacity := l.standbyFor(rate, l.capacity)
	perSecond := float64(l.wholeRate()) / 1000 * float64(rate) / float64(l.rate)
	servable := perSecond * span / quota.Second / float64(one)
	parts, total := quota.DivideByUsage(requests, servable, capacity/one)
	for i, m := range live {
		m.smallShare = fraction(rate, parts[i], total)
	}
}

// fraction is rate × part / total, rounded down and without overflow. part is at most total.
func fraction(rate, part, total int64) int64 {
	high, low := bits.Mul64(uint64(rate), uint64(part))
	quotient, _ := bits.Div64(high, low, uint64(total))
	return int64(quotient)
}
