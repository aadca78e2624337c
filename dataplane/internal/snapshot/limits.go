package snapshot

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"apiproxy.internal/dataplane/internal/admission"
	"apiproxy.internal/dataplane/internal/outcome"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota/lease"
	"apiproxy.internal/shared/quota/limit"
)

// applyFairness brings the limit per client address into force.
func (s *State) applyFairness(snap *Snapshot, limits config.RateLimit, now int64) {
	if l := limits.PerIP; l != nil {
		params := limitParams(l.Rate, l.Burst)
		if s.perIP == nil {
			s.perIP = limit.NewAddrTable(now, params, l.IPv6Prefix, limit.DefaultSlots)
		} else {
			s.perIP.Configure(now, params, l.IPv6Prefix)
		}
		snap.PerIP = s.perIP
		snap.PerIPMaxWait = time.Duration(l.MaxWait)
		snap.PerIPQuota = admission.Quota{Scope: outcome.PerIP, Policy: limit.NewPolicy("per_ip", params), Exhausted: exhausted("per_ip", &l.Limit), Unenforced: l.Unenforced()}
	}
	if s.cluster != nil {
		s.cluster.Addresses.Configure(limits.PerIP, s.perIP)
		snap.HeavyHitters = s.cluster.Addresses.HeavyHitters
	}
}

// applyLimits brings the limits that nodes share into force.
func (s *State) applyLimits(snap *Snapshot, limits config.RateLimit, now int64) {
	place := map[string]**admission.Limit{config.GlobalLimit: &snap.Global}
	for _, plan := range snap.Plans {
		place[config.ProviderLimit(plan.Name)] = &plan.Limit
	}
	for _, c := range limits.Shared() {
		if of := place[c.Name]; of != nil {
			*of = s.applyLimit(c, now)
			snap.Limits = append(snap.Limits, *of)
		}
	}
}

func (s *State) applyLimit(c config.SharedLimit, now int64) *admission.Limit {
	params := limitParams(c.Limit.Rate, c.Limit.Burst)
	l := &admission.Limit{SharedLimit: c}
	part := s.part(c.Name, params, 0, now)
	l.Bucket, l.Lease = part.Bucket(), part.Lease()
	l.Quota = admission.Quota{
		Scope: outcome.PerProvider, Part: part, Unenforced: c.Limit.Unenforced(),
		Policy: limit.NewPolicy(cmp.Or(c.Of, c.Name), params), Exhausted: exhausted(c.Name, c.Limit),
	}
	if c.Name == config.GlobalLimit {
		l.Quota.Scope = outcome.Global
	}
	return l
}

// part is what requests take from of a shared limit, in a cluster by the limit's lease. sliding
// is the length of a sliding window, else 0.
func (s *State) part(name string, params limit.Params, sliding, now int64) *lease.Window {
	if s.cluster != nil {
		l := s.cluster.Limits.Lease(now, name)
		l.HandOver(nil)
		return lease.NewBucketWindow(l.Bucket(), l)
	}
	w := s.buckets[name]
	if w == nil {
		w = lease.NewBucketWindow(limit.NewBucket(now, params), nil)
		s.buckets[name] = w
	}
	w.Configure(now, params, sliding)
	return w
}

// exhausted says which limit is used up, and its value.
func exhausted(name string, c *config.Limit) string {
	rate := c.Rate.String()
	if !strings.Contains(rate, "/") {
		rate += "/s"
	}
	return fmt.Sprintf("the limit %s of %s with a burst of %d is used up", name, rate, c.Burst)
}

// limitParams maps a configured rate of 0 to the parameters that refuse all,
// whatever the burst.
func limitParams(r config.Rate, burst int64) limit.Params {
	num, den := r.PerSecond()
	if num == 0 {
		return limit.Params{}
	}
	return limit.Params{Num: num, Den: den, Burst: burst}
}
