package backend

import (
	"path"
	"slices"
	"time"

	"apiproxy.internal/controlplane/internal/leader"
	"apiproxy.internal/shared/wire"
)

// maxFailingRoutes is how many failing routes of an upstream are named.
const maxFailingRoutes = 8

// FailingRoutes names the routes that the nodes report as failing, by upstream.
func (b *Backend) FailingRoutes() (names map[string][]string) {
	b.ask(func(l *leader.Leader, now time.Time) { names = routesByUpstream(l.FailingRoutes(now)) })
	return names
}

func routesByUpstream(byProvider map[string][]wire.FailingRoute) map[string][]string {
	all := map[string][]string{}
	for provider, routes := range byProvider {
		for _, route := range routes {
			upstream := path.Join(provider, route.Account)
			all[upstream] = append(all[upstream], route.Name)
		}
	}
	for upstream, names := range all {
		slices.Sort(names)
		names = slices.Compact(names)
		all[upstream] = names[:min(len(names), maxFailingRoutes)]
	}
	return all
}
