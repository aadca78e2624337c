package snapshot

import (
	"cmp"
	"strings"

	"apiproxy.internal/dataplane/internal/downstream/route"
	"apiproxy.internal/shared/config"
)

// repeatablePaths lists the providers whose requests all go right below a path that callers may repeat.
func repeatablePaths(doc *config.Document) (all []route.Repeatable) {
	for name, p := range doc.Providers {
		for _, base := range []string{p.RepeatablePath, route.Version} {
			repeatable := base != "" && endsIn(p.Upstream, base, p.Auth)
			for _, a := range doc.ProviderAccounts(name) {
				repeatable = repeatable && endsIn(cmp.Or(a.Upstream, p.Upstream), base, a.Keys[0].Auth)
			}
			if repeatable {
				all = append(all, route.Repeatable{Prefix: p.Prefix, Path: base})
				break
			}
		}
	}
	return all
}

// endsIn is false for a key in the path, which stands between the upstream and the caller's path.
func endsIn(upstream, base string, auth config.Auth) bool {
	_, hostAndPath, _ := strings.Cut(upstream, "://")
	return strings.HasSuffix(hostAndPath, base) && auth.Type != config.AuthPath
}
