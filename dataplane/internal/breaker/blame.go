package breaker

import (
	"cmp"
	"hash/maphash"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"apiproxy.internal/shared/wire"
)

const (
	// maxRecords bounds the requests, and the routes, that are remembered. A further one replaces any other.
	maxRecords = 4096
	// rememberedFor is how long after its last failure a request or a route is remembered.
	rememberedFor = int64(time.Hour)
	// listedFor is how long after its last failure a route is reported as failing.
	listedFor = int64(time.Minute)
	// maxListed is how many failing routes are reported.
	maxListed = 8
	// retriedFailures is how many failures of a route in a row may be retried.
	retriedFailures = 2
	// retriedInAll is that bound for all routes together, so that the cost of retries does not grow with their number.
	retriedInAll = 5
)

// Request describes a request by the things that its failure can be blamed on.
type Request struct {
	Routes  []string // They are the path without its ids, or the sorted JSON-RPC methods.
	Name    string   // It shows the routes to operators.
	Subject uint32   // It is a hash of the longest id in the path, or else of the parameters.
	Hash    uint64   // Equal requests have the same hash.
}

var routeSeed = maphash.MakeSeed()

func (r *Request) routeHash() uint64 {
	var hash uint64
	for _, route := range r.Routes {
		hash = maphash.Comparable(routeSeed, [2]uint64{hash, maphash.String(routeSeed, route)})
	}
	return hash
}

// Scope is the part of an upstream's traffic that an open breaker stops.
type Scope string

// The scopes below that of the whole upstream.
const (
	RequestScope Scope = "request"
	RouteScope   Scope = "route"
)

// record holds the consecutive failures of a request or a route. A success deletes it.
type record struct {
	failures  int
	failedAt  int64
	nextProbe int64

	// Only routes have the other fields.
	name     string
	since    int64    // The first failure came then.
	requests int      // So many different requests have failed.
	weight   int      // So many different subjects have failed.
	subjects []uint32 // They are the first maxTargets of those. Further ones always count.
}

// Blame holds the breakers of one upstream's requests and routes. Nodes do not share them. It is
// safe for simultaneous use.
type Blame struct {
	emptyAt atomic.Int64 // It saves the requests to a healthy upstream the lock and the hashes.

	mu          sync.Mutex
	threshold   int
	interval    int64 // It is the time between probes.
	requests    map[uint64]*record
	routes      map[uint64]*record
	failures    int // They are the consecutive ones of the upstream, whatever they were blamed on.
	newlyFailed int // So many requests have begun to fail since the last success.
}

func (b *Blame) configure(c Config) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.threshold = c.FailureThreshold
	b.interval = int64(min(cmp.Or(c.FirstProbe, c.Timeout), c.Timeout))
}

func (b *Blame) clear() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.requests, b.routes, b.failures = nil, nil, 0
	b.emptyAt.Store(0)
}

// endOutage keeps an outage of the upstream from being reported again as a long failure of its routes.
func (b *Blame) endOutage() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.failures = 0
	for _, route := range b.routes {
		route.since = route.failedAt
	}
}

// IsEmpty reports whether no request or route is remembered at now. It is lock-free.
func (b *Blame) IsEmpty(now int64) bool { return now >= b.emptyAt.Load() }

// Wait returns the scope of the open breaker that applies to a request, if there is one, and the time
// until its next probe.
func (b *Blame) Wait(now int64, r *Request) (Scope, time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	scope, open := b.findOpenLocked(now, r)
	if open == nil {
		return "", 0
	}
	return scope, time.Duration(max(open.nextProbe-now, 0))
}

// Pass returns 0 if a request may be sent, which may make it a probe, or else the time until the next probe.
func (b *Blame) Pass(now int64, r *Request) time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	_, open := b.findOpenLocked(now, r)
	if open == nil {
		return 0
	}
	if now < open.nextProbe {
		return time.Duration(open.nextProbe - now)
	}
	open.nextProbe = now + b.interval
	return 0
}

// findOpenLocked lets a request that has failed depend on its own breaker alone, so that it takes no
// probe from the other requests of its route.
func (b *Blame) findOpenLocked(now int64, r *Request) (Scope, *record) {
	if own := findRecord(b.requests, r.Hash, now); own != nil {
		if own.failures < b.threshold {
			return "", nil
		}
		return RequestScope, own
	}
	if route := findRecord(b.routes, r.routeHash(), now); route != nil && route.weight >= b.threshold {
		return RouteScope, route
	}
	return "", nil
}

// Failed counts a failure. isNew says that neither the request nor another one of its route was failing.
func (b *Blame) Failed(now int64, r *Request) (isNew, mayRetry bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.requests == nil {
		b.requests, b.routes = map[uint64]*record{}, map[uint64]*record{}
	}
	if b.IsEmpty(now) {
		b.newlyFailed = 0
	}
	b.failures++
	b.emptyAt.Store(now + rememberedFor)
	route := addFailure(b.routes, r.routeHash(), now)
	route.name = r.Name
	if addFailure(b.requests, r.Hash, now).failures > 1 {
		return false, false
	}
	b.newlyFailed++
	route.requests++
	if !slices.Contains(route.subjects, r.Subject) {
		route.weight++
		if len(route.subjects) < maxTargets {
			route.subjects = append(route.subjects, r.Subject)
		}
	}
	return route.requests == 1, route.requests <= retriedFailures && b.newlyFailed <= retriedInAll
}

// Succeeded closes the breakers of a request and of its route.
func (b *Blame) Succeeded(r *Request) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.requests, r.Hash)
	delete(b.routes, r.routeHash())
	b.failures, b.newlyFailed = 0, 0
	if len(b.requests)+len(b.routes) == 0 {
		b.emptyAt.Store(0)
	}
}

// IsRouteFailing reports whether the last requests of a request's route have all failed.
func (b *Blame) IsRouteFailing(now int64, r *Request) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	route := b.routes[r.routeHash()]
	return route != nil && b.isFailingLocked(now, route)
}

func (b *Blame) isFailingLocked(now int64, route *record) bool {
	return route.failures >= b.threshold && now-route.failedAt < listedFor
}

// FailingRoutes returns routes whose last requests have all failed, the longest failure first.
// allFail says that the last requests of the whole upstream have failed too.
func (b *Blame) FailingRoutes(now int64) (routes []wire.FailingRoute, allFail bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, route := range b.routes {
		if b.isFailingLocked(now, route) {
			routes = append(routes, wire.FailingRoute{Name: route.name, ForMS: time.Duration(route.failedAt - route.since).Milliseconds()})
		}
	}
	slices.SortFunc(routes, func(x, y wire.FailingRoute) int {
		return cmp.Or(cmp.Compare(y.ForMS, x.ForMS), cmp.Compare(x.Name, y.Name))
	})
	return routes[:min(len(routes), maxListed)], routes != nil && b.failures >= b.threshold
}

func findRecord(records map[uint64]*record, key uint64, now int64) *record {
	if r := records[key]; r != nil && now-r.failedAt < rememberedFor {
		return r
	}
	return nil
}

func addFailure(records map[uint64]*record, key uint64, now int64) *record {
	r := findRecord(records, key, now)
	if r == nil {
		for other := range records {
			if len(records) < maxRecords {
				break
			}
			delete(records, other)
		}
		r = &record{since: now}
		records[key] = r
	}
	r.failures++
	r.failedAt = now
	return r
}
