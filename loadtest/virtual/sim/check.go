package sim

import (
	"fmt"
	"math"

	"apiproxy.internal/shared/quota"
)

// Result is what a run showed.
type Result struct {
	Offered, Admitted, Ideal int     // requests; of a window that is a bucket, units
	Period                   float64 // of a window with periods: units spent, % of what a central counter admits
	Wrongly                  int     // requests that it refused although what they cost was left
	Excess                   float64 // admitted - (rate×T + burst) in the worst window, in tokens; never below 0
	OverRate                 float64 // worst sum of earnable rates above the rate, tokens per second
	OverTokens               float64 // worst sum of tokens above the burst
	First                    string  // what went wrong first
	Utilisation              float64 // % of what one central bucket admits
	FalseRejects             float64 // % of offered
	Jain                     float64 // fairness index of the nodes' acceptance
	Messages                 float64 // per second
	Back                     float64 // ms from Config.From until admitted at 95 % for good
	During                   float64 // utilisation within From..To, %
	Settled                  bool
}

// bucket is one central bucket with zero delay, in exact integers.
type bucket struct {
	rate, capacity int64
	level, rest    int64
	at             int64
}

func (b *bucket) accrue(now int64) {
	t, rest := quota.Earned(b.rate, now-b.at, b.rest)
	b.at = now
	if b.level += t; b.level >= b.capacity {
		b.level, b.rest = b.capacity, 0
		return
	}
	b.rest = rest
}

// meter compares what is admitted under a limit with the ideal and with the bound.
type meter struct {
	w       *World
	name    string
	params  quota.Params  // in force, or when it was taken out
	loose   quota.Params  // the wider of old and new limit while a change is under way
	excused quota.Holding // that much more may be used; see World.excuse
	ideal   bucket
	bound   bucket
	sliding slidingMeter // in place of both, of a sliding window
	worst   int64
	bins    []int // admitted in each 20 ms
	idealIn []int
}

const bin = 20 * ms

// meter brings a revision into force at the meters of its limits.
func (w *World) meter(r *revision) {
	for _, x := range r.limits {
		m := w.meters[x.name]
		if m == nil {
			m = &meter{w: w, name: x.name, params: x.params, loose: x.params,
				bins: make([]int, (Start+w.Length)/bin+1), idealIn: make([]int, (Start+w.Length)/bin+1)}
			m.ideal = bucket{rate: x.params.Rate(), capacity: x.params.Capacity(), level: x.params.Capacity(), at: w.now}
			m.bound = m.ideal
			m.bound.rate = w.fastest(x.params.Rate())
			w.meters[x.name] = m
			w.names = append(w.names, x.name)
			continue
		}
		m.configure(x.params)
	}
}

// fastest is a rate by the fastest clock.
func (w *World) fastest(rate int64) int64 {
	if w.Drift {
		rate += rate / 2000
	}
	return rate
}

func (m *meter) configure(p quota.Params) {
	m.loose, m.params = wider(m.loose, p), p
	m.ideal.accrue(m.w.now)
	m.ideal.rate, m.ideal.capacity = p.Rate(), p.Capacity()
	m.ideal.level = min(m.ideal.level, m.ideal.capacity)
	m.widen()
}

// widen lets the bound be the wider of the old and the new limit until the
// nodes have handed back what is too much.
func (m *meter) widen() {
	m.bound.accrue(m.w.now)
	p := m.most()
	m.bound.level += max(p.Capacity-m.bound.capacity, 0) // a window may have begun with the new burst
	m.bound.rate, m.bound.capacity = m.w.fastest(p.Rate), p.Capacity
	m.bound.level = min(m.bound.level, m.bound.capacity)
}

// most is what may be earned and held in all.
func (m *meter) most() quota.Holding {
	return quota.Holding{Rate: m.loose.Rate() + m.excused.Rate, Capacity: m.loose.Capacity() + m.excused.Capacity}
}

// pardon lets that much more be used from now on.
func (m *meter) pardon(h quota.Holding) {
	m.excused.Rate += h.Rate
	m.excused.Capacity += h.Capacity
	m.widen()
}

func (m *meter) offer(units int64) {
	m.w.result.Offered += int(units)
	if m.idealTakes(units * quota.Token) {
		m.w.result.Ideal += int(units)
		m.idealIn[m.w.now/bin] += int(units)
	}
}

func (m *meter) admit(units int64) {
	m.w.result.Admitted += int(units)
	m.bins[m.w.now/bin] += int(units)
	if excess := m.excess(units * quota.Token); excess > m.worst {
		m.worst = excess
		if m.worst > m.slack() {
			m.w.fail("window", "%s: %d micro-tokens too many", m.name, m.worst)
		}
	}
}

// slack is the documented rounding: a micro-token per node, of which rates above
// 10 000 a second have coarser ones.
func (m *meter) slack() int64 {
	return int64(len(m.w.nodes)) * max(1, m.params.Rate()/(10_000*quota.PerSecond))
}

func (w *World) fail(what, format string, args ...any) {
	if w.result.First == "" {
		w.result.First = fmt.Sprintf("%.4f s: %s: %s", float64(w.now)/1e9, what, fmt.Sprintf(format, args...))
	}
}

// check compares the true state with the two invariants from which the bound
// follows: the rates at which anybody can be earning add up to the limit's at
// most, and so do the tokens, those on their way included, to its burst.
func (w *World) check() {
	if w.Kind != Leases {
		return
	}
	for _, name := range w.names {
		w.meters[name].check()
	}
	w.purged()
}

func (m *meter) check() {
	w := m.w
	var rate, tokens int64
	held := make(map[string]quotaState, len(w.nodes))
	for _, n := range w.nodes {
		if !n.up || n.departing { // it takes no more requests, so a refused connection may prove its end
			continue
		}
		s := n.member.Limits.Lease(n.look(), m.name).Status(n.look())
		held[n.id] = quotaState{n.member.Epoch(), n.left, s.Term, s.Received, s.Returned}
		if !s.Pooled {
			rate += s.Held.Rate
		}
		tokens += s.Level
	}
	settled := false
	for _, l := range w.leaders {
		if !l.up || !l.core.Leads(l.time()) {
			continue
		}
		s, ok := l.core.LimitStatus(l.time(), m.name)
		if !ok {
			continue
		}
		if l == w.newest() {
			settled = s.Pool.Rate >= 0 && s.Pool.Capacity >= 0 && s.Overshoot == 0 && s.Unheard == 0
		}
		heard := l == w.newest() // a deposed leader's pool is lost when no node goes by its accounts
		for _, a := range s.Accounts {
			n, up := held[a.ID]
			if !up || !a.Live || a.Term != n.term || n.epoch > l.epoch || n.left && l != w.newest() { // it takes nothing from this leader
				continue
			}
			heard = true
			down, back := a.Granted.Minus(n.received), n.returned.Minus(a.Returned)
			if !a.Sublet && a.Standby > 0 { // tokens whose room an owner has taken back are void on arrival
				down.Tokens, back.Tokens = down.Tokens-max(a.Standby-n.received.Minus(n.returned).Capacity, 0), 0
			}
			if s.Pool.Capacity >= 0 || s.Overshoot > 0 {
				tokens += max(down.Tokens, 0) + max(back.Tokens, 0)
			}
			if !a.Sublet {
				rate += max(down.Rate, 0) + max(back.Rate, 0)
			}
		}
		if heard && (l == w.newest() || !s.Waits) {
			rate += s.Earning
			tokens += s.Level
		}
	}
	if settled && m.loose != m.params {
		m.loose = m.params
		m.widen()
	}
	if m.name == mainLimit {
		w.result.Settled = settled
	}
	most := m.most()
	if over := float64(rate-most.Rate) / quota.PerSecond; over > w.result.OverRate {
		w.result.OverRate = over
		w.fail("rates", "%s: %g/s above the limit", m.name, over)
	}
	if over := tokens - most.Capacity; over > m.slack() && float64(over)/quota.Token > w.result.OverTokens {
		w.result.OverTokens = float64(over) / quota.Token
		w.fail("tokens", "%s: %d micro-tokens above the burst", m.name, over)
	}
}

type quotaState struct {
	epoch              uint64 // that the node obeys
	left               bool
	term               uint64
	received, returned quota.Sum
}

func (w *World) finish() Result {
	r := &w.result
	for _, name := range w.names {
		if m := w.meters[name]; m.worst > m.slack() {
			r.Excess = max(r.Excess, float64(m.worst)/quota.Token)
		}
	}
	r.Utilisation, r.FalseRejects = 100, 0
	if r.Ideal > 0 {
		missed := float64(max(r.Ideal-r.Admitted, 0))
		r.Utilisation = 100 - 100*missed/float64(r.Ideal)
		r.FalseRejects = 100 * missed / float64(r.Offered)
	}
	var sum, squares, k float64
	for _, n := range w.nodes {
		if n.offered > 0 {
			x := float64(n.admitted) / float64(n.offered)
			sum, squares, k = sum+x, squares+x*x, k+1
		}
	}
	r.Jain = 1
	if squares > 0 {
		r.Jain = sum * sum / (k * squares)
	}
	r.Messages = float64(w.messages) / (float64(Start+w.Length) / 1e9)
	if w.total != nil {
		r.Period = w.total.use()
		return *r
	}
	r.Back, r.During = w.meters[w.store.history[0].main].recovery()
	return *r
}

// sum is what was admitted in some bins, and what one central bucket admits.
func (m *meter) sum(from, to int64) (got, ideal float64) {
	for i := from; i < to; i++ {
		got, ideal = got+float64(m.bins[i]), ideal+float64(m.idealIn[i])
	}
	return got, ideal
}

// recovery looks at Config.From..To: after what time no 200 ms were admitted at
// less than 95 % any more, and the utilisation in it.
func (m *meter) recovery() (back, during float64) {
	from, to := m.w.From/bin, m.w.To/bin
	if to <= from {
		return -1, math.NaN()
	}
	got, ideal := m.sum(from, to)
	const span = 10
	for i := from; i+span <= to; i++ {
		if got, ideal := m.sum(i, i+span); got < 0.95*ideal {
			back = float64((i-from+1)*bin) / float64(ms)
		}
	}
	return back, 100 * got / max(ideal, 1)
}
