package admission

import (
	"slices"

	"apiproxy.internal/dataplane/internal/admission/closure"
	"apiproxy.internal/dataplane/internal/outcome"
	"apiproxy.internal/dataplane/internal/upstream"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota"
)

// Tried is what a request has tried in vain. The zero value is nothing.
type Tried struct {
	accounts  [2]uint64 // by their place in Provider.Accounts, of which there are at most 128
	Keys      RefusedKeys
	preferred *Account // is picked before all others
}

// RefusedKeys are those that the provider has refused for one request, which tries no more.
type RefusedKeys [8]*Key

// Add reports whether the request may try another key.
func (r *RefusedKeys) Add(k *Key) bool {
	i := slices.Index(r[:], nil)
	if i >= 0 {
		r[i] = k
	}
	return i >= 0 && i < len(r)-1
}

func (r *RefusedKeys) has(k *Key) bool { return r != nil && slices.Contains(r[:], k) }

func (t *Tried) add(i int) { t.accounts[i/64] |= 1 << (i % 64) }

func (t *Tried) has(i int) bool { return t.accounts[i/64]>>(i%64)&1 != 0 }

// AddAccount adds an account of the plan.
func (t *Tried) AddAccount(p *Provider, a *Account) { t.add(slices.Index(p.Accounts, a)) }

// AddServer adds the accounts of the plan that use a server.
func (t *Tried) AddServer(p *Provider, server *upstream.Server) {
	for i, a := range p.Accounts {
		if a.Server == server {
			t.add(i)
		}
	}
}

// Pick is the account that a request should use next, with its key, and adds it to those that
// the request has tried; nil = there is no other one. An account is left out that is paused,
// has no key, or whose breaker is open; with anyServer the breakers do not matter.
func (p *Provider) Pick(now int64, tried *Tried, anyServer bool) (*Account, *Key) {
	best, most := -1, int64(-1)
	var key *Key
	for i, a := range p.Accounts {
		if tried.has(i) || a.Pause.PauseLeft(now) > 0 || !anyServer && p.Servers != nil && a.Server.Breaker.State(now) == outcome.Open {
			continue
		}
		k := a.key(now, &tried.Keys)
		if k == nil {
			continue
		}
		if a == tried.preferred || tried.preferred == nil && !p.MostLeft {
			best, key = i, k
			break
		}
		left := int64(0)
		if p.MostLeft {
			left = a.left(now)
		}
		if left > most {
			best, most, key = i, left, k
		}
	}
	if best < 0 {
		return nil, nil
	}
	tried.add(best)
	return p.Accounts[best], key
}

// HasSpare reports whether an account other than used is open and has units left.
func (p *Provider) HasSpare(now int64, used *Account) bool {
	return slices.ContainsFunc(p.Accounts, func(a *Account) bool {
		return a != used && !a.IsPaused(now) && a.key(now, nil) != nil && a.least(now, true) > 0
	})
}

// HasServers reports whether accounts have servers of their own.
func (p *Provider) HasServers() bool { return p.Servers != nil }

// key is the first that can be used or tried and is not another one; nil = none.
func (a *Account) key(now int64, other *RefusedKeys) *Key {
	for _, k := range a.Keys {
		if !other.has(k) && k.Credential != nil && !k.Disabled(now) && k.rejected.Admits(now) {
			return k
		}
	}
	return nil
}

// UsableKey is the first key that needs no trial and is not another one; nil = none.
func (a *Account) UsableKey(now int64, other *RefusedKeys) *Key {
	if i := slices.IndexFunc(a.Keys, func(k *Key) bool { return !other.has(k) && k.Usable(now) }); i >= 0 {
		return a.Keys[i]
	}
	return nil
}

// IsPaused reports whether an operator has taken the account out of use.
func (a *Account) IsPaused(now int64) bool { return a.Pause.PauseLeft(now) > 0 }

// Paused is how long all accounts that have keys are paused; 0 = one is not, or none has a
// key.
func (p *Provider) Paused(now int64) int64 {
	least, found := int64(closure.Forever), false
	for _, a := range p.Accounts {
		if a.key(now, nil) != nil {
			least, found = min(least, a.Pause.PauseLeft(now)), true
		}
	}
	if !found {
		return 0
	}
	return least
}

// whole is a full window, for left.
const whole = 1e6

// Stretch is how many times as long stored responses stay fresh at now; 0 = no longer than
// usual. Only periods count: other windows soon have units again.
func (p *Provider) Stretch(now int64) int64 {
	if p.StretchTTL.Times == 0 {
		return 0
	}
	for _, a := range p.Accounts {
		if a.key(now, nil) != nil && a.Pause.PauseLeft(now) == 0 && a.least(now, true) >= int64(p.StretchTTL.Below)*1e4 {
			return 0
		}
	}
	return int64(p.StretchTTL.Times)
}

// IsPastWarn reports whether a period of any account is used as far as its plan warns of.
func (p *Provider) IsPastWarn(now int64) bool {
	for _, a := range p.Accounts {
		for _, w := range a.Windows {
			if w.Kind == config.Period && w.Warn > 0 && whole-w.left(now) >= int64(w.Warn)*1e4 {
				return true
			}
		}
	}
	return false
}

// left is what the tightest window has, in millionths of its limit.
func (a *Account) left(now int64) int64 { return a.least(now, false) }

// least is left, of periods alone if so wanted.
func (a *Account) least(now int64, periods bool) int64 {
	least := int64(whole)
	for _, w := range a.Windows {
		if !periods || w.Kind == config.Period {
			least = min(least, w.left(now))
		}
	}
	return least
}

// left is what the window has at now, in millionths of its limit. Of a bucket that nodes
// share this node knows its own part only; before it has one the window counts as full, as
// one does of which nothing is known yet.
func (w *Window) left(now int64) int64 {
	if w.Blocks(now, w.Usual) > 0 {
		return 0
	}
	_, d := w.Part.Take(now, 0)
	have, full := d.Remaining*int64(config.Unit), int64(w.Most)
	if l := w.Part.Lease(); l != nil {
		full = l.Status(now).Held.Capacity / (quota.Token / int64(config.Unit))
	}
	if full <= 0 || have == 0 && w.Kind == config.Period && w.Part.Status(now).Number == 0 {
		return whole
	}
	return int64(float64(have) / float64(full) * whole)
}

// First is the destination for a request that has not been charged yet.
func (p *Provider) First() Destination {
	w := Destination{Server: p.Server, Key: p.Key}
	if p.Accounts != nil {
		w.Account = p.Accounts[0]
	}
	return w
}
