package status

import (
	"slices"
	"strings"

	"apiproxy.internal/shared/wire"
)

// maxFailingRoutes is how many failing routes of a provider are named.
const maxFailingRoutes = 8

// nameRoutes merges the failing routes that the nodes report.
func nameRoutes(routes []wire.FailingRoute) []string {
	var names []string
	for _, route := range routes {
		name := route.Name
		if route.Account != "" {
			name += " at " + route.Account
		}
		names = append(names, name)
	}
	slices.Sort(names)
	names = slices.Compact(names)
	return names[:min(len(names), maxFailingRoutes)]
}

// findFailingRoutes leaves out providers whose breaker is open, because that is the larger problem.
func (f *finder) findFailingRoutes() {
	for _, name := range f.names {
		p := f.doc.Providers[name]
		if p.State == wire.BreakerOpen || len(p.FailingRoutes) == 0 {
			continue
		}
		problem := newProblem("route_failing", name)
		problem.Detail = "(" + strings.Join(p.FailingRoutes, ", ") + ")"
		f.found = append(f.found, problem)
	}
}
