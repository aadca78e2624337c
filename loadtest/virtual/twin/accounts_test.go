package twin

import (
	"fmt"
	"net/http"
	"strings"

	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/loadtest/internal/cluster"
)

// accounts says which accounts the proxy has at the provider. The account "default" is always equal
// to the one of the direct run. The account "other" has the same plan, upstream, data and troubles.
type accounts int

const (
	oneAccount        accounts = iota
	withSpareAccount           // The account "other" is an unused spare.
	spentFirstAccount          // The account "other" comes first, and another program has spent its long window.
)

func (a accounts) String() string {
	return [...]string{"one account", "a spare account", "a spent first account"}[a]
}

const (
	otherKey         = "key-of-the-other-account"
	otherKeyVariable = "OTHER_API_KEY"
)

const twoAccounts = `    order: [%s]
    accounts:
      default: {keys: [{value_env: %s_API_KEY}]}
      other: {keys: [{value_env: %s}]}
`

// accountsConfig continues the settings of the provider.
func (s *scenario) accountsConfig() string {
	if s.accounts == oneAccount {
		return ""
	}
	first := "default"
	if s.accounts == spentFirstAccount {
		first = "other"
	}
	return fmt.Sprintf(twoAccounts, first, strings.ToUpper(s.provider.String()), otherKeyVariable)
}

func withOtherKey(o *cluster.Options) {
	o.Lookup = func(name string) (string, bool) { return otherKey, name == otherKeyVariable }
}

var otherAccount = fakeprovider.Options{ZerionKey: otherKey, CoinGeckoKey: otherKey, AlchemyKey: otherKey}

// routeByKey puts the fake providers of two accounts behind one address.
func routeByKey(first, other http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		user, _, _ := r.BasicAuth()
		if user == otherKey || r.Header.Get("X-Cg-Demo-Api-Key") == otherKey || strings.Contains(r.URL.Path, otherKey) {
			other.ServeHTTP(w, r)
			return
		}
		first.ServeHTTP(w, r)
	})
}
