package metrics

import (
	"cmp"
	"slices"
	"sync/atomic"
)

// Units counts what a provider's requests have used of one account. All methods take
// thousandths of a unit and may be called at the same time.
type Units struct {
	account                  string
	charged, refunded, saved atomic.Int64
	ignored                  atomic.Int64 // answers
}

// Ignore counts an answer that tells of the account's windows in a way that the plan does
// not know.
func (u *Units) Ignore() { u.ignored.Add(1) }

// Charge counts what an attempt has cost, and what it had taken beyond that.
func (u *Units) Charge(cost, refunded int64) {
	u.charged.Add(cost)
	if refunded > 0 {
		u.refunded.Add(refunded)
	}
}

// Save counts the price of what the provider did not have to be asked.
func (u *Units) Save(price int64) { u.saved.Add(price) }

// Units returns the counters of an account; the same ones for the same name for ever.
func (p *Provider) Units(account string) *Units {
	p.unitsMu.Lock()
	defer p.unitsMu.Unlock()
	i, found := slices.BinarySearchFunc(p.units, account, func(u *Units, name string) int { return cmp.Compare(u.account, name) })
	if !found {
		p.units = slices.Insert(slices.Clone(p.units), i, &Units{account: account})
	}
	return p.units[i]
}

func (s sampleWriter) units(p *Provider) {
	p.unitsMu.Lock()
	all := p.units // replaced, never changed
	p.unitsMu.Unlock()
	for _, u := range all {
		labels := p.labels + "," + label("account", u.account)
		for _, r := range []struct {
			result string
			amount *atomic.Int64
		}{{"charged", &u.charged}, {"refunded", &u.refunded}, {"saved", &u.saved}} {
			s.one("api_proxy_units_total", labels+","+label("result", r.result), float64(r.amount.Load())/1000)
		}
		s.one("api_proxy_counters_ignored_total", labels, float64(u.ignored.Load()))
	}
}
