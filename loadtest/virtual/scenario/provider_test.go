package scenario

import (
	"fmt"
	"io"
	"net/http"
	"strconv"
	"time"

	"apiproxy.internal/loadtest/fakeprovider/meter"
)

// unit is one unit as the meter counts it.
const unit = 1000

// charge is an attempt that the provider has billed.
type charge struct {
	*exchange
	at time.Time
}

func newBill(p plan) *meter.Account {
	var windows []meter.Window
	for _, w := range p.windows {
		windows = append(windows, meter.Window{
			Name: w.name, Kind: w.kind, Limit: meter.Units(w.limit * unit), Length: w.length, Rule: meter.Calendar{Length: w.length},
		})
	}
	return meter.New(windows)
}

// provide is the provider. It bills each request on arrival and refuses none, so that an excess shows.
func (r *run) provide(w http.ResponseWriter, req *http.Request) {
	io.Copy(io.Discard, req.Body)
	serial, err := strconv.Atoi(req.Header.Get("X-Serial"))
	if err != nil {
		r.t.Errorf("no caller has sent %s %s", req.Method, req.URL)
		return
	}
	now := time.Now()
	r.mu.Lock()
	x := r.exchanges[serial]
	// Few attempts fail, so that no breaker opens.
	var failure faultKind
	if serial%4 == 0 && x.failure == "" {
		failure = r.failure
		x.failure = failure
	}
	if failure != failUnbilled {
		x.arrived = now
		r.charges = append(r.charges, charge{x, now})
	}
	r.mu.Unlock()
	if failure == failUnbilled {
		r.Note("#%d from node %d fails, and is not billed", serial, x.node+1)
		w.WriteHeader(http.StatusBadGateway)
		return
	}
	var costs meter.Costs
	for i, window := range r.plan.windows {
		costs[i] = meter.Units(x.call.costIn(window) * unit)
	}
	r.bill.Take(now.UnixNano(), 0, "", costs, false)
	r.Note("#%d from node %d is billed %d, which leaves %v", serial, x.node+1, x.call.cost, r.left())
	if r.plan.counters != "" && !r.omitsCounters {
		r.stateCounters(w.Header(), now, serial)
	}
	time.Sleep(r.latency) // virtual
	if failure == failBilled {
		r.Note("#%d fails", serial)
		w.WriteHeader(http.StatusBadGateway)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	fmt.Fprintf(w, `{"jsonrpc":"2.0","id":1,"result":"0x1","usage":{"prompt_tokens":0,"completion_tokens":%d}}`, x.call.cost)
}

func (r *run) setFailure(kind faultKind) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.failure = kind
}

// charged is what the provider has billed to the period that includes until, up to that time.
func (r *run) charged(w window, until time.Time, matches func(charge) bool) (sum int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	begin := w.begin(until)
	for _, c := range r.charges {
		if !c.at.Before(begin) && !c.at.After(until) && matches(c) {
			sum += c.call.costIn(w)
		}
	}
	return sum
}

func (r *run) stateCounters(header http.Header, now time.Time, serial int) {
	for i, left := range r.bill.Left(now.UnixNano()) {
		w := r.plan.windows[i]
		remaining := int(left.Units / unit)
		if !w.isShort() {
			remaining = w.limit - r.charged(w, now, func(c charge) bool { return now.Sub(c.at) >= r.plan.countsLate })
		}
		reset := time.Unix(0, left.Frees).Sub(now) + time.Second - 1
		if serial+1 == r.plan.wrongReset {
			reset = 2 * time.Second
		}
		header.Set(r.plan.counters+w.name+"-Limit", strconv.Itoa(w.limit))
		header.Set(r.plan.counters+w.name+"-Remaining", strconv.Itoa(max(remaining, 0)))
		header.Set(r.plan.counters+w.name+"-Reset", strconv.Itoa(int(reset/time.Second)))
	}
}

// left is what each window has room for now, by the provider's count.
func (r *run) left() (all []int) {
	for _, left := range r.bill.Left(time.Now().UnixNano()) {
		all = append(all, int(left.Units/unit))
	}
	return all
}

// billed is the provider's total for the current period of window i.
func (r *run) billed(i int) float64 {
	usage, _ := r.bill.Usage(false)
	begin := r.plan.windows[i].begin(time.Now())
	for _, p := range usage[i].Periods {
		if p.Begin == begin.UnixNano() {
			return float64(p.Used) / unit
		}
	}
	return 0
}
