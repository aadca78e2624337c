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
	values   [][]byte      // nil: the store cannot be asked
	taken    Patience      // what it took
	done     chan struct{} // closed when values and taken stand
}

// maxKeys bounds how many keys are read together: large answers must not keep many others
// waiting.
const maxKeys = 64

// Get reads what lies at the keys; nil if the store cannot be asked. It takes from p what
// that needed.
func (c *Cache) Get(p *Patience, keys []tier.Key) (values [][]byte) {
	if *p <= 0 || !c.mayAsk() {
		return nil
	}
	r, first, begins := c.reads.join(*p, keys)
	if begins {
		runtime.Gosched() // whoever is ready to run may join
		c.reads.end(r)
		c.read(r)
	} else {
		<-r.done
	}
	if *p -= r.taken; r.values == nil {
		return nil
	}
	values = r.values[first : first+len(keys) : first+len(keys)]
	c.writer.overlay(keys, values)
	return values
}

// join adds keys to the next read, whose values begin at first. Who begins one has to do
// it. Nobody joins a read that may take longer than he may wait.
func (q *reads) join(p Patience, keys []tier.Key) (r *read, first int, begins bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if r = q.next; r == nil || r.patience > p || len(r.keys)+len(keys) > maxKeys {
		r, begins = &read{patience: p, done: make(chan struct{})}, true
		q.next = r
	}
	first = len(r.keys)
	r.keys = append(r.keys, keys...)
	return r, first, begins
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
	c.tried(c.options.Clock(), Get, func() (err error) {
		r.values, err = c.store.Get(bounded, r.keys)
		return err
	})
	end()
	r.taken = r.patience - left
}
