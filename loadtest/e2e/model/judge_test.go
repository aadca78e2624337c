//go:build linux

package model

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"apiproxy.internal/shared/status"
)

// judge runs when no fault is active: the API shows what was acknowledged, every node does
// what the API shows, and the totals are what the provider has counted.
func (r *run) judge() {
	r.t.Helper()
	r.converge()
	r.expect("the API shows the model", r.shown)
	r.oracle.inForce(r.rate)
	for _, n := range healthy(r.nodes) {
		for _, p := range []string{keyed, metered, rated} {
			r.expect(n.Name+" serves "+p, func(status.Document) error { return r.serves(n, p) })
		}
		r.expect(n.Name+" tells the guests apart", func(status.Document) error { return r.servesGuests(n) })
		r.oracle.heard(n.Name, r.state)
	}
	r.expect("the whole budget is served", func(doc status.Document) error {
		for _, name := range budgets() {
			w := r.total(doc, name)
			interrupted := min(w.Unaccounted, float64(2*len(r.nodes))) // A crash leaves the last requests unaccounted.
			if usedRequests(w)+int(math.Ceil(interrupted)) < r.budget {
				return fmt.Errorf("%s: %+v", name, w)
			}
		}
		return nil
	})
	r.load.Lock()
	defer r.load.Unlock()
	r.expect("the totals are exact", r.totals())
	r.crashed = false
	r.note("  ok: %+v, lost %v", r.state, r.lost)
}

// usedRequests is the total in whole requests. Up to a tenth of a unit stays spare when a leader
// claims it, so a request that is lost in a crash can show as 0.901.
func usedRequests(w status.Window) int { return int(w.Used + 0.1) }

// expect waits for a check of the status to pass. A violation ends the test at once.
func (r *run) expect(what string, check func(status.Document) error) {
	r.t.Helper()
	r.eventually(what, func() error {
		r.must(r.oracle.verdict())
		doc, err := r.status(r.controllers[0])
		if err != nil {
			return err
		}
		return check(doc)
	})
}

func (r *run) mainAccount(doc status.Document, provider string) status.Account {
	for _, a := range doc.Providers[r.provider(provider)].Accounts {
		if a.Name == r.account() {
			return a
		}
	}
	return status.Account{}
}

// total is the month of a provider's account, or of the budget of job.
func (r *run) total(doc status.Document, name string) status.Window {
	for _, b := range doc.Budgets {
		if b.Caller == r.caller(name) && b.Provider == r.provider(keyed) && b.Windows[0].Name == r.month() {
			return b.Windows[0].Window
		}
	}
	for _, w := range r.mainAccount(doc, name).Windows {
		if w.Name == r.month() {
			return w
		}
	}
	return status.Window{}
}

func (r *run) shown(doc status.Document) error {
	account, limit := r.mainAccount(doc, keyed), doc.Providers[rated].Limit
	if limit == nil || limit.OvershootBound > 0 {
		return fmt.Errorf("the rate limit is not in force: %+v", limit)
	}
	got := state{settings: r.settings, paused: account.State == status.AccountPaused}
	got.rate = int(limit.Rate)
	got.budget = int(r.total(doc, capped).Limit)
	for _, k := range account.Keys {
		if k.State == status.KeyDisabled {
			got.disabled += strings.ToUpper(k.Name)
		}
	}
	callers, err := r.controllers[0].api.Callers(r.t.Context())
	if err != nil {
		return err
	}
	for _, c := range callers.Value.Callers {
		if c.State != "ok" {
			got.barred += strings.TrimSuffix(c.Name, r.caller(""))
		}
	}
	if got != r.state {
		return fmt.Errorf("%+v, want %+v", got, r.state)
	}
	nodes, err := r.controllers[0].api.Nodes(r.t.Context())
	shares := 0.0
	for _, n := range nodes.Value.Nodes {
		shares += n.Shares["per_provider/"+rated].Rate
	}
	if shares > limit.Rate+1e-9 {
		return fmt.Errorf("nodes hold %v/s of %v/s", shares, limit.Rate)
	}
	return err
}

// serves checks that a node serves a provider, and keyed with the first usable key.
func (r *run) serves(n *server, provider string) error {
	response, err := r.request(n, provider)
	if err != nil || response.Status != 200 {
		return errors.Join(err, fmt.Errorf("%d %s", response.Status, response.Body))
	}
	want := strings.ToUpper(provider)
	if provider == keyed {
		want = keys[slices.IndexFunc(keys, r.usable)]
	}
	if got := response.Header.Get(keyEcho); got != want {
		return fmt.Errorf("it sends key %q, want %s", got, want)
	}
	return nil
}

// servesGuests checks that a node refuses the disabled guest, and serves the other.
func (r *run) servesGuests(n *server) error {
	for _, guest := range guests {
		want := 200
		if guest == r.barred {
			want = 401
		}
		if response, err := r.requestAs(guest, n, keyed); err != nil || response.Status != want {
			return errors.Join(err, fmt.Errorf("%s gets %d, want %d: %s", guest, response.Status, want, response.Body))
		}
	}
	return nil
}

// totals compares the API with the provider's count while the load rests. Only a crash
// may cost units: 0.2 % of the total, or one request of each caller. Nothing may refund any,
// but a process that was frozen may hand in its unspent units late.
func (r *run) totals() func(status.Document) error {
	const steady = 10 // readings, so that every node has reported
	var last map[string]int
	same := 0
	return func(doc status.Document) error {
		lost := map[string]int{}
		for _, p := range periods() {
			w, count := r.total(doc, p), r.oracle.count(strings.ToUpper(p))
			least, most := r.gone[p], r.lost[p]
			if r.crashed {
				least, most = -int(w.Unaccounted), most+int(w.Limit)/500+len(r.nodes)
			}
			lost[p] = usedRequests(w) - count
			if lost[p] < least || lost[p] > most {
				return fmt.Errorf("%s: the provider counts %d, the API shows %v used and %v reserved; %d to %d may be lost", p, count, w.Used, w.Reserved, least, most)
			}
		}
		same++
		if !maps.Equal(lost, last) {
			last, same = lost, 0
		}
		if r.crashed && same < steady {
			return fmt.Errorf("the loss still changes: %v", lost)
		}
		r.lost = lost
		if !r.thawed || (r.crashed && r.gone[metered] > lost[metered]) {
			r.gone = lost
		}
		return nil
	}
}
