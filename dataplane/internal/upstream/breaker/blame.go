package breaker

import (
	"crypto/sha256"
	"encoding/binary"
	"sync"
	"sync/atomic"
	"time"

	"apiproxy.internal/shared/wire"
)

// Request describes a request by the things that its failure can be blamed on.
type Request struct {
	Routes  []string // They are the path without its ids, or the sorted JSON-RPC methods.
	Name    string   // It shows the routes to operators.
	Subject uint32   // It is a hash of the longest id in the path, or else of the parameters.
	Hash    uint64   // Equal requests have the same hash.

	arrivedAt int64
}

// SetArrival notes when a request reached the node.
func (r *Request) SetArrival(at int64) { r.arrivedAt = at }

// routeHash is equal on all nodes. It is cryptographic, so that no caller can imitate another route.
func (r *Request) routeHash() uint64 {
	joined := make([]byte, 0, 256)
	for _, route := range r.Routes {
		joined = binary.AppendUvarint(joined, uint64(len(route)))
		joined = append(joined, route...)
	}
	sum := sha256.Sum256(joined)
	return binary.BigEndian.Uint64(sum[:])
}

// Scope is the part of an upstream's traffic that an open breaker stops.
type Scope string

// The scopes below that of the whole upstream.
const (
	RequestScope Scope = "request"
	RouteScope   Scope = "route"
)

// Blame holds the breakers of one upstream's requests and routes. Each node has its own. It is
// safe for simultaneous use.
type Blame struct {
	emptyAt atomic.Int64 // It saves the requests to a healthy upstream the lock and the hashes.

	mu        sync.Mutex
	threshold int
	pace      probePace
	requests  records
	routes    records
	upstream  sharedProbe // It counts the failures of all routes.
	retries   retryLimit
	announced announcements
}

func (b *Blame) configure(c Config) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.threshold = c.FailureThreshold
	b.pace = newProbePace(c)
}

func (b *Blame) clear() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.requests, b.routes, b.upstream = nil, nil, sharedProbe{}
	b.emptyAt.Store(0)
}

// endOutage keeps an outage of the upstream from being reported again as a long failure of its routes.
func (b *Blame) endOutage() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.upstream = sharedProbe{}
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
	return scope, open.wait(now)
}

// Pass returns 0 if a request may be sent, which may make it a probe, or else the time until the next probe.
func (b *Blame) Pass(now int64, r *Request) time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	scope, open := b.findOpenLocked(now, r)
	if open == nil {
		return 0
	}
	if wait := open.wait(now); wait > 0 {
		return wait
	}
	if open == &b.upstream.probe {
		b.upstream.takeFor(now, b.pace, r.Subject)
	} else {
		open.take(now, b.pace)
	}
	if scope == RouteScope && !open.isBrief(now) {
		b.announced.add(wire.RouteProbe{Route: r.routeHash()})
	}
	return 0
}

// MayPassSoon reports whether a wait for the probe of a request or of its route is likely to help.
func (b *Blame) MayPassSoon(now int64, r *Request) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	_, open := b.findOpenLocked(now, r)
	return open == nil || open.maySucceedSoon(now, b.pace)
}

// AllFails reports whether enough requests in a row have failed to open a breaker, the last of them lately.
func (b *Blame) AllFails(now int64) bool {
	if b.IsEmpty(now) {
		return false
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.upstream.failures >= b.threshold && now-b.upstream.failedAt < 2*timeoutInterval
}

// findOpenLocked lets a request that has failed depend on its own breaker, so that it takes no probe
// from the other requests of its route. While everything fails, requests that timed out share one probe.
func (b *Blame) findOpenLocked(now int64, r *Request) (Scope, *probe) {
	if own := b.requests.find(now, r.Hash); own != nil {
		switch {
		case own.failures >= b.threshold:
			return RequestScope, &own.probe
		case own.timedOut && !own.isFirstRetry(r) && b.upstream.failures >= b.threshold:
			return RequestScope, &b.upstream.probe
		}
		return "", nil
	}
	if route := b.routes.find(now, r.routeHash()); route != nil && route.weight >= b.threshold {
		return RouteScope, &route.probe
	}
	return "", nil
}

// CountFailure counts a failure. isNew says that neither the request nor another one of its route was failing.
func (b *Blame) CountFailure(now int64, r *Request, timedOut bool) (isNew bool, ban RetryBan) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.requests == nil {
		b.requests, b.routes = records{}, records{}
	}
	if b.IsEmpty(now) {
		b.upstream = sharedProbe{}
		b.retries.reset()
	}
	b.emptyAt.Store(now + rememberedFor)
	own := b.requests.addFailure(now, r.Hash)
	own.timedOut = timedOut
	isRepeat := own.failures > 1
	if isRepeat && b.routes.find(now, r.routeHash()) == nil {
		return false, RetryBan{Applies: true} // Its route has succeeded since it began to fail.
	}
	b.upstream.add(now)
	if open := b.routes.find(now, r.routeHash()); open != nil && open.sentAt >= open.failedAt && !open.isBrief(open.sentAt) {
		b.announced.add(wire.RouteProbe{Route: r.routeHash(), Failed: true})
	}
	route := b.routes.addFailure(now, r.routeHash())
	route.name = r.Name
	if isRepeat {
		return false, RetryBan{Applies: true}
	}
	route.addRequest(r.Subject)
	return route.requests == 1, b.retries.add(now, route.requests)
}

// Succeeded closes the breakers of a request and of its route.
func (b *Blame) Succeeded(r *Request) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.requests, r.Hash)
	hash := r.routeHash()
	if route := b.routes[hash]; route != nil && (route.weight >= b.threshold || route.peer != "") {
		b.announced.add(wire.RouteProbe{Route: hash, Succeeded: true})
	}
	delete(b.routes, hash)
	b.upstream = sharedProbe{}
	b.retries.reset()
	if len(b.requests)+len(b.routes) == 0 {
		b.emptyAt.Store(0)
	}
}
