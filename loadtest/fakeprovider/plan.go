package fakeprovider

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"

	"apiproxy.internal/loadtest/fakeprovider/meter"
	"apiproxy.internal/loadtest/internal/timeline"
	"apiproxy.internal/shared/config"
)

// account is one account at a provider: what its requests cost, and what it has used.
type account struct {
	name    string // as the cluster names it: PROVIDER/ACCOUNT
	tariff  *tariff
	meter   *meter.Account
	windows []meter.Window
	refuses bool // what there is no room for; else it only counts
}

// secret is a key as it comes with a request.
type secret struct {
	provider Provider
	key      string
}

// holder is whose key a secret is.
type holder struct {
	account *account
	keyName string
}

// accounts are all accounts that are counted. Immutable.
type accounts struct {
	all  []*account
	keys map[secret]holder

	tiers     [numProviders]string             // see Subscribe
	timelines [numProviders]*timeline.Timeline // see Follow
}

// Enforce makes the providers count units by the plans of a document, for the accounts
// that it has: those with the names of ours, and those whose upstream leads to one, as
// http://host:9100/alchemy does. Its keys are the only ones that they take then; lookup
// finds them as a node would. With refuse a request is refused if its account has no
// room for it; else it is only counted. All counts begin anew.
//
// A document without plans ends the counting; the keys stay as they are.
func (s *Server) Enforce(doc *config.Document, lookup func(string) (string, bool), refuse bool) error {
	next := &accounts{keys: map[secret]holder{}}
	byName := map[string]*account{}
	keys := map[Provider][]string{}
	for name, provider := range doc.Providers {
		p := providerOf(name, provider.Upstream)
		for _, resolved := range doc.ProviderAccounts(name) {
			a := byName[resolved.Name]
			if a == nil {
				a = newAccount(resolved, refuse)
				byName[a.name] = a
				next.all = append(next.all, a)
			}
			for _, key := range resolved.Keys {
				text, err := secretOf(key.Auth, lookup)
				if err != nil {
					return fmt.Errorf("the key %s of account %s: %w", key.Name, a.name, err)
				}
				next.keys[secret{p, text}] = holder{a, key.Name}
				keys[p] = append(keys[p], text)
			}
		}
	}
	slices.SortFunc(next.all, func(a, b *account) int { return cmp.Compare(a.name, b.name) })
	credentials := s.credentials.Load()
	for p, all := range keys {
		if p != Unknown {
			credentials = credentials.with(p, all)
		}
	}
	s.credentials.Store(credentials)
	s.accounts.Store(next)
	return nil
}

// providerOf is whose API a provider of a document is.
func providerOf(name, upstream string) Provider {
	if p, err := ParseProvider(name); err == nil {
		return p
	}
	if u, err := url.Parse(upstream); err == nil {
		p, _, _ := cutMount(u.Path)
		return p
	}
	return Unknown
}

// secretOf is a key as it is found in a request.
func secretOf(auth config.Auth, lookup func(string) (string, bool)) (string, error) {
	ref := cmp.Or(auth.Value, auth.Username)
	if ref == nil {
		return "", nil
	}
	return ref.Resolve(lookup)
}

func newAccount(r config.ResolvedAccount, refuse bool) *account {
	a := &account{name: r.Name, refuses: refuse}
	var windows []meter.Window
	var names []string
	for _, w := range r.Windows {
		plan := r.Rules.Windows[w.Of]
		own := meter.Window{Name: w.Of, Limit: w.Limit, Length: plan.Per.Length()}
		switch plan.Kind() {
		case config.ShapePeriod:
			own.Kind = meter.Periods
			own.Rule = meter.Calendar{Length: w.Calendar.Length, Day: w.Calendar.Day, At: w.Calendar.At, Zone: w.Calendar.Zone}
		case config.ShapeBucket:
			own.Kind = meter.Bucket
		}
		windows, names = append(windows, own), append(names, w.Of)
	}
	a.tariff, a.meter = newTariff(r.Rules, names), meter.New(windows)
	a.windows = windows
	return a
}

// Usage is what an account has used since Enforce or the last Reset.
type Usage struct {
	Account string        `json:"account"` // PROVIDER/ACCOUNT, or the name of a shared one
	Windows []meter.Usage `json:"windows"` // the longest first
	// Keys are the units of each key by window.
	Keys map[string]map[string]config.Units `json:"keys"`
	// Forgotten are requests too old to be remembered: Windows lacks them.
	Forgotten int64 `json:"forgotten"`
}

// Usage tells what every account has used, by name. A request counts when it arrived or,
// with admitted, when the proxy let it go, if it said so.
func (s *Server) Usage(admitted bool) []Usage {
	all := []Usage{}
	for _, a := range s.accounts.Load().all {
		u := Usage{Account: a.name, Keys: map[string]map[string]config.Units{}}
		u.Windows, u.Forgotten = a.meter.Usage(admitted)
		for key, costs := range a.meter.Keys() {
			u.Keys[key] = map[string]config.Units{}
			for i, window := range a.tariff.windows {
				u.Keys[key][window] = costs[i]
			}
		}
		all = append(all, u)
	}
	return all
}
