package config

import (
	"slices"
	"strings"
)

// Isolation keeps the failures of one target, route or JSON-RPC method from affecting other requests.
type Isolation struct {
	// FirstProbe is the breaker's first wait, which doubles up to its timeout; 0 = the timeout.
	FirstProbe Duration `json:"first_probe,omitempty" range:"1ms..24h"`
	// Routes are runs of path segments in which "*" stands for an id. The first that matches holds.
	Routes []string `json:"routes,omitempty"`
}

// FirstProbe is the first wait of a provider's breaker; 0 if every wait lasts the breaker's timeout.
// A timeout that the provider has of its own is always meant in full.
func (d *Document) FirstProbe(provider string) Duration {
	p := d.Providers[provider]
	if p.IsolateFailures == nil || (p.CircuitBreaker != nil && p.CircuitBreaker.Timeout != nil) {
		return 0
	}
	return p.IsolateFailures.FirstProbe
}

func (r *report) isolation(path string, isolation *Isolation) {
	if isolation == nil {
		return
	}
	isInvalid := func(segment string) bool {
		return segment == "" || (segment != "*" && strings.ContainsAny(segment, "*?{} "))
	}
	for i, route := range isolation.Routes {
		if slices.ContainsFunc(strings.Split(strings.Trim(route, "/"), "/"), isInvalid) {
			r.refuse(item(child(path, "routes"), i), "is not a run of path segments", `write "*" for a whole segment that is an id, as in "coins/*"`)
		}
	}
}
