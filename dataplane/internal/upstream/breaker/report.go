package breaker

import (
	"cmp"
	"slices"
	"time"

	"apiproxy.internal/shared/wire"
)

const (
	// listedFor is how long after its last failure a route is reported as failing.
	listedFor = int64(time.Minute)
	// maxListed is how many failing routes are reported.
	maxListed = 8
)

// routeReport decides which routes operators see as failing at one moment.
type routeReport struct {
	now       int64
	threshold int
}

func (r routeReport) includes(route *record) bool {
	return route != nil && route.failures >= r.threshold && r.now-route.failedAt < listedFor
}

func (r routeReport) list(routes records) []wire.FailingRoute {
	var failing []wire.FailingRoute
	for _, route := range routes {
		if r.includes(route) {
			failing = append(failing, wire.FailingRoute{Name: route.name, ForMS: time.Duration(route.duration()).Milliseconds()})
		}
	}
	slices.SortFunc(failing, func(x, y wire.FailingRoute) int {
		return cmp.Or(cmp.Compare(y.ForMS, x.ForMS), cmp.Compare(x.Name, y.Name))
	})
	return failing[:min(len(failing), maxListed)]
}

// IsRouteFailing reports whether the last requests of a request's route have all failed.
func (b *Blame) IsRouteFailing(now int64, r *Request) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return routeReport{now, b.threshold}.includes(b.routes[r.routeHash()])
}

// FailingRoutes returns routes whose last requests have all failed, the longest failure first.
// allFail says that the last requests of the whole upstream have failed too.
func (b *Blame) FailingRoutes(now int64) (routes []wire.FailingRoute, allFail bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	routes = routeReport{now, b.threshold}.list(b.routes)
	return routes, routes != nil && b.upstream.failures >= b.threshold
}
