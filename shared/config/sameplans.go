package config

import (
	"cmp"
	"net/url"
	"slices"
	"strings"
)

// samePlans warns of a provider that has an account of its own with the plan of another
// provider's account. Vendors count by account, over all keys and networks, so that is usually
// one quota that is counted twice. Accounts of the document are separate on purpose.
func (r *report) samePlans(doc *Document) {
	type holder struct {
		provider string
		account  ResolvedAccount
	}
	first := map[string]holder{} // by plan; an account of the document wins
	var own []holder
	for _, provider := range doc.providerNames() {
		for _, a := range doc.ProviderAccounts(provider) {
			before, known := first[a.Plan]
			shared := !strings.Contains(a.Name, "/")
			if !known || (shared && strings.Contains(before.account.Name, "/")) {
				first[a.Plan] = holder{provider, a}
			}
			if !shared {
				own = append(own, holder{provider, a})
			}
		}
	}
	warned := map[string]bool{}
	for _, h := range own {
		other := first[h.account.Plan]
		switch {
		case other.provider == h.provider, warned[h.provider]:
			continue
		case h.account.sharesSecret(&other.account): // sameSecrets reports that
			continue
		case catalog().plans[h.account.Plan] == nil && domainOf(doc.Providers[h.provider].Upstream) != domainOf(doc.Providers[other.provider].Upstream):
			continue // an operator's own plan may serve several vendors
		}
		warned[h.provider] = true
		r.warn(child("providers", h.provider),
			"has the plan "+h.account.Plan+" like "+other.provider+", but a quota of its own: if both use one account at the vendor, its limits can be exceeded",
			"add it with `apiproxy providers add NAME --like "+other.provider+" --network NETWORK`, or define each real account once under the top-level accounts and refer to it with `use`")
	}
}

func (a *ResolvedAccount) sharesSecret(other *ResolvedAccount) bool {
	return slices.ContainsFunc(a.Keys, func(key AccountKey) bool {
		mine := cmp.Or(key.Auth.Value, key.Auth.Username)
		return mine != nil && slices.ContainsFunc(other.Keys, func(key AccountKey) bool {
			theirs := cmp.Or(key.Auth.Value, key.Auth.Username)
			return theirs != nil && *theirs == *mine
		})
	})
}

// domainOf is the last two labels of an upstream's host.
func domainOf(upstream string) string {
	u, err := url.Parse(upstream)
	if err != nil {
		return upstream
	}
	labels := strings.Split(strings.ToLower(u.Hostname()), ".")
	return strings.Join(labels[max(len(labels)-2, 0):], ".")
}
