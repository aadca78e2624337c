package snapshot

import (
	"cmp"
	"strings"

	"apiproxy.internal/dataplane/internal/route"
	"apiproxy.internal/shared/config"
)

// versionedPrefixes are those of the providers whose requests all go right below route.Version.
func versionedPrefixes(doc *config.Document) (prefixes []string) {
	for name, p := range doc.Providers {
		versioned := isVersioned(p.Upstream, p.Auth)
		for _, a := range doc.ProviderAccounts(name) {
			versioned = versioned && isVersioned(cmp.Or(a.Upstream, p.Upstream), a.Keys[0].Auth)
		}
		if versioned {
			prefixes = append(prefixes, p.Prefix)
		}
	}
	return prefixes
}

// isVersioned is false for a key in the path, which stands between the upstream and the caller's path.
func isVersioned(upstream string, auth config.Auth) bool {
	_, hostAndPath, _ := strings.Cut(upstream, "://")
	return strings.HasSuffix(hostAndPath, route.Version) && auth.Type != config.AuthPath
}
