// Package recent remembers how the last requests went, for whoever asks why one of them was
// answered as it was: those that failed or were refused, and some of the others.
package recent

import (
	"sort"
	"sync"

	"apiproxy.internal/dataplane/internal/outcome"
	"apiproxy.internal/shared/explain"
	"apiproxy.internal/shared/quota/limit"
)

const (
	// each is how many requests of each error type are remembered: a flood of refusals does
	// not push out the failures of a provider. One takes about 1 KiB.
	each = 500
	// perSecond is how many of them are at most, after the first ones: in a flood they reach
	// back for some seconds, and cost nearly nothing.
	perSecond = 100
	// sampled is of how many requests without an error type one is remembered; a power of 2.
	sampled = 128
)

// Requests are the last ones. Safe for simultaneous use.
type Requests struct {
	rings [outcome.ErrorTypes]ring
	// Unserved are those that the status lists.
	Unserved Unserved
}

type ring struct {
	pace *limit.Bucket
	mu   sync.Mutex
	last []explain.Request // guarded by mu
	next int               // where the next one goes when last is full; guarded by mu
}

// New remembers nothing yet.
func New(now int64) *Requests {
	r := new(Requests)
	for i := range r.rings {
		r.rings[i].pace = limit.NewBucket(now, limit.Params{Num: perSecond, Den: 1, Burst: each})
	}
	return r
}

// Wants reports whether a request that ended like this at now is to be remembered.
func (r *Requests) Wants(kind outcome.ErrorType, now int64) bool {
	const spread = 0x9e3779b97f4a7c15 // 2^64 / φ: the sample does not depend on the clock's steps
	if kind == outcome.None && uint64(now)*spread/(1<<64/sampled) != 0 {
		return false
	}
	return r.WantsUnsampled(kind, now)
}

// WantsUnsampled is Wants for a request that is worth explaining even if it has succeeded.
func (r *Requests) WantsUnsampled(kind outcome.ErrorType, now int64) bool {
	return r.rings[kind].pace.Take(now).OK
}

// HadNoCache reports whether the provider's no-cache applied to the last remembered success at a path.
func (r *Requests) HadNoCache(method, path string) bool {
	of := &r.rings[outcome.None]
	of.mu.Lock()
	defer of.mu.Unlock()
	for i := len(of.last) - 1; i >= 0; i-- {
		q := &of.last[(of.next+i)%len(of.last)]
		if q.Method == method && q.Path == path {
			return q.Cache.NoCache
		}
	}
	return false
}

// Add remembers a request in place of the oldest one of its kind.
func (r *Requests) Add(kind outcome.ErrorType, q *explain.Request) {
	of := &r.rings[kind]
	of.mu.Lock()
	defer of.mu.Unlock()
	if len(of.last) < each {
		of.last = append(of.last, *q)
		return
	}
	of.last[of.next] = *q
	of.next = (of.next + 1) % each
}

// Find returns the requests with that id, the newest first. There may be several: callers
// may choose the id.
func (r *Requests) Find(id string) (found []explain.Request) {
	for i := range r.rings {
		of := &r.rings[i]
		of.mu.Lock()
		for j := range of.last {
			if of.last[j].RequestID == id {
				found = append(found, of.last[j])
			}
		}
		of.mu.Unlock()
	}
	sort.Slice(found, func(i, j int) bool { return found[i].Time.After(found[j].Time) })
	return found
}
