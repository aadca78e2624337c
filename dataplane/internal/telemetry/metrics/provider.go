package metrics

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	vm "github.com/VictoriaMetrics/metrics"

	"apiproxy.internal/dataplane/internal/outcome"
	"apiproxy.internal/shared/wire/latency"
)

// NoProvider is the name under which requests to no provider are counted. It
// has counters, but no gauges.
const NoProvider = "none"

// Cache says how the cache took part in an answer. The zero value means not at
// all.
type Cache uint8

// The parts of the cache. Those before CacheMiss are hits.
const (
	CacheNone Cache = iota
	CacheFresh
	CacheStale
	CacheDegraded
	CacheMiss
	caches // how many there are
)

var cacheNames = [caches]string{"", "fresh", "stale", "degraded", "miss"}

// String is the word of labels; empty for CacheNone.
func (c Cache) String() string { return cacheNames[c] }

// Degraded says why a stored copy was served in place of an answer. The zero
// value means that it was not.
type Degraded uint8

// The reasons for a degraded answer.
const (
	DegradedNone Degraded = iota
	DegradedCircuitBreaker
	DegradedUpstreamError
	DegradedQuota
	degradeds // how many there are
)

var degradedNames = [degradeds]string{"", "circuit_breaker", "upstream_error", "quota"}

// String is the word of labels; empty for DegradedNone.
func (d Degraded) String() string { return degradedNames[d] }

// Observation is what the metrics keep of one finished request.
type Observation struct {
	// At is the request's end in Unix microseconds; 0 if it does not show whether requests are served.
	At int64
	// Fetched says that the provider has sent or confirmed the response.
	Fetched bool

	Method   outcome.Method
	Status   int           // any number; one outside 100..999 is counted as "other"
	Latency  time.Duration // without Waited
	Waited   time.Duration // for the provider's quota, or for its recovery
	Error    outcome.ErrorType
	Limit    outcome.LimitScope // the limit that refused the request
	Hedge    outcome.Hedge
	Waived   outcome.LimitScope // would have refused, but is not enforced
	Degraded Degraded
	Cache    Cache
	Passed   bool     // the fairness limits were charged for it
	Trace    [16]byte // the id of its trace, if that is sampled
	// Forwarded says that at least one attempt was sent to the provider.
	Forwarded bool
	Caller    string // empty if there is none
	Cause     outcome.Cause
	Window    string // see wire.Unresolved
	// WaitedForLeader says that the node could not decide on quota from local state.
	WaitedForLeader bool

	ForRecovery time.Duration // the part of Waited that was for a probe or retry of another request
}

// The places of a status in a table: 100 to 999, then all other numbers.
const (
	minStatus   = 100
	otherStatus = 900
	statuses    = otherStatus + 1
)

// Provider holds the handles of one provider's metrics. Look it up once per
// plan, not per request. Safe for simultaneous use; Observe, Attempt and Retry
// do not allocate, but for the first request of a kind. Only a request that has
// a caller or was not served takes a lock, which it shares with the others.
type Provider struct {
	set    *vm.Set
	name   string
	labels string // provider="name"

	requests    counters[outcome.Method]
	success     *vm.Counter
	failure     *vm.Counter
	byStatus    [outcome.Methods][statuses]atomic.Pointer[vm.Counter]
	errors      counters[outcome.ErrorType]
	rateLimited counters[outcome.LimitScope]
	attempts    counters[outcome.AttemptOutcome]
	retries     *vm.Counter
	hedges      counters[outcome.Hedge]
	waived      counters[outcome.LimitScope]
	cacheHits   counters[Cache]
	cacheMisses *vm.Counter
	paid        counters[outcome.PaidReason]
	paidDay     *paidDay
	Pacing      RecentPacing
	degraded    counters[Degraded]
	latency     latency.Histogram
	exemplars   exemplars         // of latency
	forwarded   latency.Histogram // the part of latency that the provider has a part in
	waited      latency.Histogram // of requests that waited for quota
	forCallers  latency.Histogram // It includes waits, but no refusals.
	waiting     atomic.Int64
	InFlight    atomic.Int64 // It is counted only while the node has other providers too.
	leaderWaits *vm.Counter
	Sockets     Sockets
	passed      atomic.Uint64 // for Counts only

	gauges  atomic.Pointer[func() ProviderGauges]
	history *history
	endings endings

	unitsMu sync.Mutex
	units   []*Units // by account; replaced, never changed
}

// newProvider registers all counters but those by status, so that an alert has
// a zero to start from. The set must not hold the provider yet.
func newProvider(set *vm.Set, name string, now int64) *Provider {
	labels := label("provider", name)
	single := func(family string) *vm.Counter { return set.NewCounter(family + "{" + labels + "}") }
	p := &Provider{
		set:         set,
		name:        name,
		labels:      labels,
		requests:    newCounters(set, outcome.Methods, "api_proxy_requests_total", labels, "method"),
		success:     single("api_proxy_requests_success_total"),
		failure:     single("api_proxy_requests_failure_total"),
		errors:      newCounters(set, outcome.ErrorTypes, "api_proxy_requests_error_total", labels, "error_type"),
		rateLimited: newCounters(set, outcome.LimitScopes, "api_proxy_rate_limited_total", labels, "limit"),
		attempts:    newCounters(set, outcome.AttemptOutcomes, "api_proxy_upstream_attempts_total", labels, "outcome"),
		retries:     single("api_proxy_retries_total"),
		hedges:      newCounters(set, outcome.Hedges, "api_proxy_hedges_total", labels, "result"),
		waived:      newCounters(set, outcome.LimitScopes, "api_proxy_would_refuse_total", labels, "limit"),
		cacheHits:   newCounters(set, CacheMiss, "api_proxy_cache_hits_total", labels, "cache_type"),
		cacheMisses: single("api_proxy_cache_misses_total"),
		paid:        newCounters(set, outcome.PaidReasons, "api_proxy_paid_requests_total", labels, "reason"),
		paidDay:     newPaidDay(now),
		degraded:    newCounters(set, degradeds, "api_proxy_degraded_responses_total", labels, "reason"),
		leaderWaits: single("api_proxy_leader_waits_total"),
		history:     newHistory(now),
	}
	if name != NoProvider {
		p.Gauges(func() ProviderGauges { return ProviderGauges{} })
	}
	return p
}

// Observe counts one finished request. Call it exactly once for each.
func (p *Provider) Observe(o Observation) {
	if o.Method >= outcome.Methods {
		o.Method = outcome.MethodOther
	}
	p.requests.inc(o.Method)
	if o.Status/100 == 2 || o.Status == 101 {
		p.success.Inc()
	} else {
		p.failure.Inc()
	}
	p.status(o.Method, o.Status).Inc()
	p.latency.Observe(o.Latency)
	if o.Trace != [16]byte{} {
		p.exemplars.set(exemplar{o.Trace, o.Latency, time.Now()})
	}
	if o.Forwarded {
		p.forwarded.Observe(o.Latency)
	}
	if forQuota := o.Waited - o.ForRecovery; forQuota > 0 {
		p.waited.Observe(forQuota)
	}
	if !o.Cause.IsRefusal() {
		p.forCallers.Observe(o.Latency + o.Waited)
	}
	if o.WaitedForLeader {
		p.leaderWaits.Inc()
	}
	if o.Passed {
		p.passed.Add(1)
	}
	p.errors.inc(o.Error)
	p.hedges.inc(o.Hedge)
	p.waived.inc(o.Waived)
	p.rateLimited.inc(o.Limit)
	p.cacheHits.inc(o.Cache)
	if o.Cache == CacheMiss {
		p.cacheMisses.Inc()
	}
	p.degraded.inc(o.Degraded)
	p.endings.observe(&o)
}

// status is the counter of a method and status, made at its first use: most of
// the 7,208 that are possible are never seen.
func (p *Provider) status(method outcome.Method, status int) *vm.Counter {
	place, word := otherStatus, "other"
	if status >= minStatus && status < minStatus+otherStatus {
		place = status - minStatus
	}
	handle := &p.byStatus[method][place]
	if c := handle.Load(); c != nil {
		return c
	}
	if place != otherStatus {
		word = fmt.Sprint(status)
	}
	c := p.set.GetOrCreateCounter(fmt.Sprintf(`api_proxy_requests_by_status{%s,method="%s",status="%s"}`, p.labels, method, word))
	handle.Store(c) // two first requests at once store the same one
	return c
}

// Attempt counts one attempt to reach the upstream, by its outcome.
func (p *Provider) Attempt(outcome outcome.AttemptOutcome) { p.attempts.inc(outcome) }

// Retry counts one attempt after the first of a request.
func (p *Provider) Retry() { p.retries.Inc() }

// Waiting changes the number of requests that wait for the provider's quota.
func (p *Provider) Waiting(by int64) { p.waiting.Add(by) }

// Stats copies the counters, the counts of the last seconds and the latencies
// of the last minute.
func (p *Provider) Stats() Stats {
	l := p.recentLatencies()
	s := Stats{Total: p.counts(), Latency: l.all, Forwarded: l.forwarded, Waited: l.waited, ForCallers: l.forCallers, Waiting: p.waiting.Load()}
	s.Recent, s.Window = p.history.recent()
	return s
}

func (p *Provider) counts() Counts {
	c := Counts{
		Success:     p.success.Get(),
		Retries:     p.retries.Get(),
		Passed:      p.passed.Load(),
		Attempts:    p.attempts.sum(),
		Stopped:     p.errors[outcome.CircuitBreaker].Get(),
		CacheHits:   p.cacheHits.sum(),
		CacheMisses: p.cacheMisses.Get(),
		Degraded:    p.degraded.sum(),
	}
	for o := outcome.AttemptStatus5xx; o < outcome.AttemptCanceled; o++ {
		c.Failed += p.attempts[o].Get()
	}
	c.Requests = c.Success + p.failure.Get()
	for limit, counter := range p.rateLimited {
		if counter != nil {
			c.Rejected[limit] = counter.Get()
		}
	}
	return c
}

// recentLatencies are the latencies of the last minute.
func (p *Provider) recentLatencies() latencies {
	base := p.history.latencyBase()
	s := p.latencies()
	s.all.Subtract(&base.all)
	s.forwarded.Subtract(&base.forwarded)
	s.waited.Subtract(&base.waited)
	s.forCallers.Subtract(&base.forCallers)
	return s
}

func (p *Provider) latencies() latencies {
	return latencies{p.latency.Snapshot(), p.forwarded.Snapshot(), p.waited.Snapshot(), p.forCallers.Snapshot()}
}
