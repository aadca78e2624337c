package snapshot

import (
	"time"

	"apiproxy.internal/dataplane/internal/outcome"
	"apiproxy.internal/dataplane/internal/protocol/signal"

	"apiproxy.internal/dataplane/internal/breaker"
	"apiproxy.internal/dataplane/internal/cache"
	"apiproxy.internal/dataplane/internal/cache/store"
	"apiproxy.internal/dataplane/internal/telemetry/metrics"
	"apiproxy.internal/dataplane/internal/upstream"
	"apiproxy.internal/dataplane/internal/upstream/forward"
	"apiproxy.internal/dataplane/internal/upstream/retry"
	"apiproxy.internal/shared/config"
)

// Plan is all that a request to one provider needs.
type Plan struct {
	Name   string
	Origin string // where the provider is: scheme, host and base path

	Limit *Limit // of Snapshot.Limits; nil = unlimited

	*Server // the provider's own
	*Key    // its only one, or the first that is not missing

	Accounts []*Account // in the order of in_order; nil = the provider has no plan
	MostLeft bool       // the one that has most left comes first, whatever the order
	servers  []*Server  // of the accounts; nil = the provider's own alone

	Signals *signal.Matcher // of a provider without accounts; nil = none

	ShowAccount bool // callers are told which account has served them
	stretch     config.StretchTTL

	Retry    retry.Policy
	Budget   *retry.Budget
	Timeouts upstream.Timeouts
	Total    time.Duration // of a whole request; 0 = no bound

	AnswerFields *forward.Filter
	IDHeader     string // the field in which the provider gets the request's id; empty = none

	Links [][]string // JSON paths of URLs that are rewritten to lead to the proxy

	Cache      cache.Rules
	KeyNames   *cache.Names // nil = the built-in list
	Bypass     Bypass
	CacheOwner store.Owner
	RPC        *RPC // nil = the provider does not speak JSON-RPC

	// CacheScope is a hash of what decides, besides the request, which response comes back:
	// prefix, upstreams and credentials. It is in every cache key.
	CacheScope string

	Metrics *metrics.Provider
}

// applyProvider compiles what a provider's requests need.
func (s *State) applyProvider(doc *config.Document, name string, servers map[string]*Server, now int64) *Plan {
	p := doc.Providers[name]
	if s.budgets[name] == nil {
		s.budgets[name] = new(retry.Budget)
	}
	target := servers[name].Pool.Target()
	plan := &Plan{
		Name:   name,
		Origin: target.Scheme + "://" + target.Host + target.BasePath,
		Server: servers[name],
		Retry:  retry.Policy{Times: p.Retry.Times, Delay: time.Duration(p.Retry.Delay)},
		Budget: s.budgets[name],
		Timeouts: upstream.Timeouts{
			Connect: time.Duration(p.Timeout.Connect),
			Send:    time.Duration(p.Timeout.Send),
			Read:    time.Duration(p.Timeout.Read),
		},
		Total:      time.Duration(p.Timeout.Total),
		Cache:      cacheRules(doc, &p),
		Bypass:     compileBypass(p.CacheBypass),
		CacheOwner: s.cache.Owner(name),
		Metrics:    s.metrics.Provider(name),
	}
	plan.RPC = rpcRules(&p, plan.Cache.TTL)
	plan.applyFields(&p)
	if accounts := doc.ProviderAccounts(name); accounts == nil {
		plan.Key = s.newKey("", p.Auth, &p)
		plan.Signals = signal.Compile(&config.Plan{}, p.Signals...)
	} else {
		s.applyAccounts(plan, accounts, &p, servers, now)
	}
	plan.CacheScope = plan.cacheScope(p.Prefix)
	plan.Metrics.Gauges(func() metrics.ProviderGauges {
		b := plan.Breaker.Stats(s.clock())
		used := s.cache.Usage(plan.CacheOwner)
		own := map[string]outcome.BreakerState{}
		for _, server := range plan.servers {
			if server != plan.Server {
				own[server.Name] = server.Breaker.State(s.clock())
			}
		}
		return metrics.ProviderGauges{
			AccountBreakers:   own,
			ActiveConnections: plan.Pool.Active(),
			BreakerState:      b.State,
			BreakerFailures:   int64(b.Failures),
			HalfOpenSlots:     int64(b.SlotsInUse),
			CacheEntries:      used.Entries,
			CacheBytes:        used.Bytes,
		}
	})
	return plan
}

func (s *State) newBreaker(provider string, c breaker.Config, now int64) *breaker.Breaker {
	if s.cluster != nil {
		return s.cluster.Breakers.Breaker(now, provider, c)
	}
	return breaker.New(c)
}

func breakerConfig(c config.CircuitBreaker) breaker.Config {
	return breaker.Config{
		FailureThreshold: c.FailureThreshold,
		SuccessThreshold: c.SuccessThreshold,
		HalfOpenRequests: c.HalfOpenRequests,
		Timeout:          time.Duration(c.Timeout),
	}
}
