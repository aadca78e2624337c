package store

import (
	"hash/maphash"
	"sync"
)

// A backfill writes large entries that nobody reads again, and would push all others through the
// log within minutes. So a full store takes them slowly, unless they were asked for before.

// largeEvery is the time in which new large entries may fill a quarter of a full store.
const largeEvery = 600e9

type doorkeeper struct {
	mu      sync.Mutex
	paidTo  int64        // until then the allowance is used up
	refused [4096]uint64 // sums of resources
}

// Size is the memory of the store in bytes.
func (s *Store) Size() int64 { return s.table.Load().size }

// AdmitsLarge reports whether a large entry of that size is worth its room.
func (s *Store) AdmitsLarge(resource []byte, size int, now int64) bool {
	quarter := s.table.Load().size / 4
	if s.Total().Bytes+int64(size) <= 3*quarter {
		return true
	}
	d, sum := &s.large, maphash.Bytes(s.seed, resource)
	d.mu.Lock()
	defer d.mu.Unlock()
	seen := &d.refused[sum%uint64(len(d.refused))]
	if *seen == sum {
		*seen = 0
		return true
	}
	if to := max(d.paidTo, now) + int64(largeEvery*float64(size)/float64(max(quarter, 1))); to <= now+largeEvery {
		d.paidTo = to
		return true
	}
	*seen = sum
	return false
}
