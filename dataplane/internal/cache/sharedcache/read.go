package sharedcache

import (
	"runtime"
	"sync"

	"apiproxy.internal/dataplane/internal/cache/tier"
)

// reads joins what requests want to read at the same moment: a system call, and the
// handover between goroutines, cost the same for one key as for many.
type reads struct {
	mu   sync.Mutex
	next *read // may be joined; nil = none. Guarded by mu
}

// read is one operation for several requests.
type read struct {
	patience Patience // of the request that began it
	keys     []tier.Key
	claims   []tier.Key
	lookup
	taken Patience      // what it took
	done  chan struct{} // closed when lookup and taken stand
}

// lookup is the store's response to a read.
type lookup struct {
	values [][]byte // nil: the store cannot be asked
	won    []bool   // by the place in claims
}

// maxKeys bounds how many keys are read together: large answers must not keep many others
// waiting.
const maxKeys = 64

// Get reads what lies at the keys; nil if the store cannot be asked. It takes from p what
// that needed.
func (c *Cache) Get(p *Patience, keys []tier.Key) (values [][]byte) {
	values, _ = c.GetAndClaim(p, keys, false)
	return values
}

// GetAndClaim is Get. With claim, the same operation claims the first key if that is free; a
// claim that is won is renewed until End. See ExpectsMiss for when that pays.
func (c *Cache) GetAndClaim(p *Patience, keys []tier.Key, claim bool) (values [][]byte, won bool) {
	if *p <= 0 || !c.mayAsk() {
		return nil, false
	}
	var claims []tier.Key
	if claim {
		claims = []tier.Key{tier.ClaimKey(keys[0])}
	}
	r, first, place, begins := c.reads.join(*p, keys, claims...)
	if begins {
		runtime.Gosched() // whoever is ready to run may join
		c.reads.end(r)
		c.read(r)
	} else {
		<-r.done
	}
	*p -= r.taken
	if r.values == nil {
		return nil, false
	}
	won = claim && r.won[place]
	if won {
		c.writer.hold(claims[0])
	}
	values = r.values[first : first+len(keys) : first+len(keys)]
	c.writer.overlay(keys, values)
	return values, won
}

// ExpectsMiss reports whether a lookup should bring its claim along. On a hit that is wasted,
// and has to be ended.
func (c *Cache) ExpectsMiss(class tier.Class) bool { return c.reuse.ExpectsMiss(class) }

// Learn notes the result of a request's first lookup, for ExpectsMiss.
func (c *Cache) Learn(class tier.Class, found bool) { c.reuse.Looked(class, found) }

// join adds keys and claims to the next read, at first and at place. Who begins one has to do
// it. Nobody joins a read that may take longer than he may wait.
func (q *reads) join(p Patience, keys []tier.Key, claims ...tier.Key) (r *read, first, place int, begins bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	r = q.next
	if r == nil || r.patience > p || len(r.keys)+len(keys) > maxKeys {
		r, begins = &read{patience: p, done: make(chan struct{})}, true
		q.next = r
	}
	first, place = len(r.keys), len(r.claims)
	r.keys, r.claims = append(r.keys, keys...), append(r.claims, claims...)
	return r, first, place, begins
}

// end lets nobody join r any more.
func (q *reads) end(r *read) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.next == r {
		q.next = nil
	}
}

func (c *Cache) read(r *read) {
	defer close(r.done)
	left := r.patience
	bounded, end := c.bound(&left)
	began := c.options.Clock()
	c.tried(began, Get, func() (err error) {
		r.lookup, err = within(bounded, func() (l lookup, err error) {
			l.values, l.won, err = c.store.GetAndClaim(bounded, r.keys, r.claims)
			return l, err
		})
		c.timeTrip(began, err)
		return err
	})
	end()
	r.taken = r.patience - left
}
