package kv

import "sync"

// Mutex is a lock that may be held while waiting for a bucket. Waiting for a sync.Mutex would stop
// virtual time, and the bucket's response would never arrive. The zero value is unlocked.
type Mutex struct {
	once sync.Once
	held chan struct{}
}

func (m *Mutex) slot() chan struct{} {
	m.once.Do(func() { m.held = make(chan struct{}, 1) })
	return m.held
}

// Lock waits for the lock.
func (m *Mutex) Lock() { m.slot() <- struct{}{} }

// Unlock releases the lock, which must be held.
func (m *Mutex) Unlock() {
	select {
	case <-m.slot():
	default:
		panic("kv: unlock of an unlocked Mutex")
	}
}
