package scenario

import (
	"net/http"
	"slices"
	"strings"
	"time"

	"apiproxy.internal/loadtest/fakeprovider/meter"
	"apiproxy.internal/shared/status"
)

// judge applies the four rules. What they tolerate is in bounds_test.go.
func (r *run) judge() {
	r.judgeRefusals()
	r.judgeStatus()
	r.judgeService()
	r.judgeBill()
	r.judgeChangedLimits()
	r.judgeOverhead()
	r.judgeUsage()
}

// judgeBill is the first rule: the provider's bill stays within the manual's bound.
func (r *run) judgeBill() {
	usage, _ := r.bill.Usage(false)
	for i, w := range r.plan.windows {
		most := float64(usage[i].Most) / unit
		bound := float64(w.limit) + r.allowedExcess(w)
		if most > bound {
			r.t.Errorf("bill: %s held %v of %d units, and the bound is %v", w.name, most, w.limit, bound)
		}
	}
}

// judgeChangedLimits extends the first rule to a long period whose limit is below the provider's.
func (r *run) judgeChangedLimits() {
	for i, w := range r.plan.windows {
		if w.isShort() || r.count(changeLimit) == 0 {
			continue
		}
		excess := r.allowedExcess(w)
		for _, c := range r.charges {
			total := r.charged(w, c.at, func(charge) bool { return true })
			limit := r.highestLimit(i, c)
			if float64(total) > float64(limit)+excess {
				r.t.Errorf("bill: #%d brought %s to %d units, although its limit was %d", c.serial, w.name, total, limit)
				break
			}
		}
	}
}

// judgeStatus is the second rule: after recovery, the status agrees with the bill.
func (r *run) judgeStatus() {
	for i, w := range r.plan.windows {
		if w.isShort() {
			continue
		}
		shown := r.shown(w)
		billed := r.billed(i)
		switch {
		case shown.Used > billed+r.allowedOvercount(w)+r.countedAhead(w)+rounding:
			r.t.Errorf("status too high: %v were billed: %+v", billed, shown)
		case shown.Used+shown.Unaccounted < min(billed, shown.Limit)-r.allowedUndercount(w)-rounding: // No more than the rest is shown as unaccounted.
			r.t.Errorf("status too low: %v were billed: %+v", billed, shown)
		case shown.Unaccounted > r.allowedUnaccounted(w):
			r.t.Errorf("status unaccounted: the bound is %v: %+v", r.allowedUnaccounted(w), shown)
		case shown.Limit != float64(r.setup().limits[i]):
			r.t.Errorf("status has another limit than %d: %+v", r.setup().limits[i], shown)
		}
	}
}

// shown is a window as the status has it.
func (r *run) shown(w window) status.Window {
	doc := r.cluster.Nodes[0].Status()
	if r.nodes > 0 {
		doc = r.cluster.Controller.Status()
	}
	if w.budget {
		return doc.Budgets[0].Windows[0].Window
	}
	setup := r.setup()
	accounts := doc.Providers[setup.provider].Accounts
	if len(accounts) != 1 {
		r.t.Fatalf("status lacks the account of %s: %+v", setup.provider, doc.Providers)
	}
	windows := accounts[0].Windows
	return windows[slices.IndexFunc(windows, func(s status.Window) bool { return s.Name == w.name+setup.suffix })]
}

// judgeService is the third rule: after recovery, a request that fits is served. Each node gets one,
// and then the last node spends what is left of a small period.
func (r *run) judgeService() {
	r.awaitBreaker()
	usual := r.plan.calls[0]
	const mostProbes = 50
	fitting := mostProbes
	var pause time.Duration
	for i, w := range r.plan.windows {
		if w.isShort() {
			r.awaitRefill(w)
			pause = max(pause, w.length*5/4/time.Duration(max(r.setup().limits[i]/usual.reservedIn(w), 1)))
			if r.shown(w).Unaccounted > 0 && r.count(replaceNode) > 0 && !r.lostAfter {
				return // The standby share of a node that lost its disk is withheld for hold.
			}
			continue
		}
		shown := r.shown(w)
		left := shown.Limit - shown.Used - shown.Unaccounted
		if r.plan.counters != "" && r.lostWithClock(w) > 0 {
			left = min(left, shown.Limit-r.billed(i)-shown.Unaccounted) // The next counter adds the forgotten use.
		}
		fitting = min(fitting, int(left)/usual.cost)
	}
	nodes := max(r.nodes, 1)
	spendsAll := fitting < mostProbes && time.Duration(fitting)*(pause+r.latency) <= 10*time.Second
	if !spendsAll {
		fitting = min(fitting, nodes)
	}
	for i := range fitting {
		x := r.send(request{node: min(i, nodes-1), call: usual})
		if x.status != http.StatusOK {
			r.t.Errorf("service: %d more requests fit, but %v", fitting-i, x)
			return
		}
		time.Sleep(pause + 4*r.natsDelay) // virtual
	}
	if spendsAll {
		r.send(request{call: usual}) // The period is spent, so the first rule notices if this is billed.
	}
}

// awaitBreaker waits out a breaker that the provider's failures have opened, see
// docs/guides/provider-failover.md. In a burst, five of them can arrive in a row.
func (r *run) awaitBreaker() {
	const threshold, openFor = 5, 30 * time.Second
	var failures int
	var lastFailure time.Time
	var opened bool
	for _, x := range r.exchanges {
		opened = opened || (x.status == http.StatusServiceUnavailable && strings.Contains(x.body, "circuit_breaker"))
		if x.failure == "" {
			continue
		}
		failures++
		if x.ended.After(lastFailure) {
			lastFailure = x.ended
		}
	}
	if opened && failures >= threshold {
		time.Sleep(time.Until(lastFailure.Add(openFor + r.reportTime()))) // virtual
	}
}

func (r *run) awaitRefill(w window) {
	wait := w.length
	if w.kind == meter.Periods {
		shown := r.shown(w)
		if shown.Used+shown.Unaccounted < shown.Limit/2 && w.length == time.Minute {
			return
		}
		wait = time.Until(time.Now().Truncate(w.length).Add(w.length))
	}
	time.Sleep(wait) // virtual
}

// judgeRefusals extends the third rule to the traffic of a run without faults.
func (r *run) judgeRefusals() {
	if len(r.faults) > 0 {
		return
	}
	for _, x := range r.exchanges {
		if x.status != http.StatusOK && (x.status != http.StatusTooManyRequests || r.clearlyFits(x)) {
			r.t.Errorf("needless refusal with %v left: %v", x.left, x)
			return
		}
	}
}

// clearlyFits reports whether a request and all that competed with it fit into every window.
func (r *run) clearlyFits(x *exchange) bool {
	for i, w := range r.plan.windows {
		// The provider rounds the time until its reset up to a second, and a spent period is closed until then.
		if r.plan.counters != "" && !w.isShort() && x.sent.Sub(w.begin(x.sent)) < time.Second+r.reportTime() {
			return false
		}
		needed := r.sum(w, func(other *exchange) bool {
			// A slot of a rolling window is free a little later than at the provider.
			justFreed := w.kind == meter.Rolling && x.sent.Sub(other.arrived.Add(w.length)).Abs() < r.reportTime()
			return justFreed || other.overlaps(x.sent.Add(-r.reportTime()), x.ended)
		})
		if needed > float64(x.left[i])-r.allowedReserve(w)-r.countedAhead(w) {
			return false
		}
	}
	return true
}

// judgeOverhead is the fourth rule: writes and messages per second are bounded. Both may grow with
// the requests that begin or end around that second, but not with the speed of the store.
func (r *run) judgeOverhead() {
	r.mu.Lock()
	defer r.mu.Unlock()
	active := func(second int64) (requests int) {
		for _, x := range r.exchanges {
			if x.overlaps(time.Unix(second-1, 0), time.Unix(second+1, 0)) {
				requests++
			}
		}
		return requests
	}
	// A window has a record under each of its names.
	records := len(r.plan.windows) * (1 + r.count(renames...))
	for second, writes := range r.writes {
		if most := 20 + records*(15+2*active(second)); writes > most {
			r.t.Errorf("overhead: %d writes at %v, want at most %d", writes, time.Unix(second, 0).UTC(), most)
		}
	}
	for second, messages := range r.messages {
		if most := 150*r.nodes + 6*active(second); messages > most {
			r.t.Errorf("overhead: %d messages at %v, want at most %d", messages, time.Unix(second, 0).UTC(), most)
		}
	}
}
