package tier

import (
	"sync"
	"time"
)

// Class names requests that differ only in numbers, hashes and addresses. It is the same on
// all nodes.
type Class uint64

// The constants of FNV-1a.
const (
	fnvBasis Class = 14695981039346656037
	fnvPrime Class = 1099511628211
)

// ClassOf hashes the texts without the words that contain a digit. The first text counts in full.
func ClassOf(name string, texts ...[]byte) Class {
	h := fnvBasis
	for i := range len(name) {
		h = (h ^ Class(name[i])) * fnvPrime
	}
	for _, text := range texts {
		h *= fnvPrime
		word, variable := h, false // the hash with the current word
		for _, b := range text {
			switch {
			case '0' <= b && b <= '9':
				variable = true
			case 'a' <= b|0x20 && b|0x20 <= 'z', b == '-', b == '_':
				word = (word ^ Class(b)) * fnvPrime
			default:
				if !variable {
					h = word
				}
				h = (h ^ Class(b)) * fnvPrime
				word, variable = h, false
			}
		}
		if !variable {
			h = word
		}
	}
	return h
}

const (
	// A class is taken for unique after so many misses in a row: few if it has never been
	// reused, and otherwise enough to keep sharing when one request in a thousand gains from it.
	trialMisses  = 256
	reusedMisses = 8192
	// The calls of a batch tend to hit or miss together, so a few batches must not decide.
	maxMissesAtOnce = 16
	bytesPerMiss    = 8 << 10
	// One key in sampleEvery is looked up anyway. All nodes choose the same keys, so they
	// also notice a key that each of them is asked for at the same moment.
	sampleEvery = 32
	// A miss after such a pause is looked up anyway: slow traffic has no CPU time to save.
	slowGap = int64(100 * time.Millisecond)
	// The node that only writes sees no hits, so the first and every announceEvery-th are reported to all.
	announceEvery = 64
	maxClasses    = 4096
	maxTrend      = 4
)

// Reuse learns which classes of requests gain nothing from a lookup in the shared cache. A class
// that loses its slot to another starts over, with lookups. The zero value is ready, and safe
// for concurrent use.
type Reuse struct {
	mu    sync.Mutex
	slots [maxClasses]history
}

type history struct {
	class  Class
	last   int64 // time of the last miss
	credit int   // misses left until the class counts as unique
	reuses uint32
	trend  int8 // lookups that missed less those that hit, within maxTrend of 0
}

func (r *Reuse) of(c Class) *history {
	h := &r.slots[(c^c>>32)%maxClasses]
	if h.class != c {
		*h = history{class: c, credit: trialMisses}
	}
	return h
}

// Skip counts a request's misses in the node's own cache, and reports whether they need no lookup.
// key is the first of them.
func (r *Reuse) Skip(c Class, key Key, misses int, now int64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	h := r.of(c)
	busy := now-h.last < slowGap
	h.last = now
	if h.credit > 0 {
		h.credit = max(h.credit-min(misses, maxMissesAtOnce), 0)
		return false
	}
	return busy && !key.IsSample()
}

// IsSample reports whether the key is one of those that are shared even in a class that is skipped.
func (k Key) IsSample() bool { return k[len(k)-1]%sampleEvery == 0 }

// Written counts a large response as further misses, because sharing it costs as much as those.
func (r *Reuse) Written(c Class, size int) {
	if size < bytesPerMiss {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	h := r.of(c)
	h.credit = max(h.credit-min(size/bytesPerMiss, maxMissesAtOnce), 0)
}

// Seen notes that a key of the class was requested again, and reports whether the other nodes
// should be told.
func (r *Reuse) Seen(c Class) (announce bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	h := r.of(c)
	h.reuses++
	announce = h.credit <= trialMisses || h.reuses%announceEvery == 0
	h.credit = reusedMisses
	return announce
}

// Heard notes that another node has seen reuse.
func (r *Reuse) Heard(c Class) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.of(c).credit = reusedMisses
}

// Unique reports whether the class is being skipped.
func (r *Reuse) Unique(c Class) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.of(c).credit == 0
}

// Looked notes the result of a lookup.
func (r *Reuse) Looked(c Class, found bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if h := r.of(c); found {
		h.trend = max(h.trend-1, -maxTrend)
	} else {
		h.trend = min(h.trend+1, maxTrend)
	}
}

// ExpectsMiss reports whether recent lookups of the class missed more often than they hit.
func (r *Reuse) ExpectsMiss(c Class) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.of(c).trend > 0
}
