package sharedcache

import (
	"hash/maphash"
	"slices"
	"sync"
	"sync/atomic"

	"apiproxy.internal/dataplane/internal/cache/tier"
)

const (
	maxBacklogBytes = 8 << 20
	heldOverhead    = 192 // bytes that an entry needs beside its contents
	versionSlots    = 4096
)

// backlog keeps the latest responses of unique traffic unwritten. They are released when their
// class turns out to be reused, a node joins, or this one stops.
type backlog struct {
	due  chan struct{} // there are released entries
	seed maphash.Seed
	// versions count the writes to resources, by hash. A response from before a write is never
	// written, because the store may have lost that write's mark by then.
	versions [versionSlots]atomic.Uint32

	mu             sync.Mutex
	kept, released []held // oldest first
	bytes          int64  // of both
	classes        map[tier.Class]int
}

type version struct{ slot, count uint32 }

type held struct {
	key     tier.Key
	entry   *tier.Entry
	class   tier.Class
	version version
}

func (h held) size() int64 { return sizeOf(h.entry) + heldOverhead }

func (b *backlog) init() {
	b.due, b.seed, b.classes = make(chan struct{}, 1), maphash.MakeSeed(), map[tier.Class]int{}
}

func (b *backlog) version(resource []byte) version {
	slot := uint32(maphash.Bytes(b.seed, resource) % versionSlots)
	return version{slot, b.versions[slot].Load()}
}

func (b *backlog) changed(resource []byte) { b.versions[b.version(resource).slot].Add(1) }

func (b *backlog) hold(h held) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.kept = append(b.kept, h)
	b.classes[h.class]++
	for b.bytes += h.size(); b.bytes > maxBacklogBytes && len(b.kept) > 0; {
		oldest := b.pop(&b.kept)
		b.classes[oldest.class]--
		if b.classes[oldest.class] == 0 {
			delete(b.classes, oldest.class)
		}
	}
}

// pop removes the oldest entry of a list; the caller holds mu.
func (b *backlog) pop(list *[]held) held {
	h := (*list)[0]
	(*list)[0], *list = held{}, (*list)[1:]
	b.bytes -= h.size()
	return h
}

func (b *backlog) release(class tier.Class) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.classes[class] == 0 {
		return
	}
	delete(b.classes, class)
	b.kept = slices.DeleteFunc(b.kept, func(h held) bool {
		if h.class == class {
			b.released = append(b.released, h)
		}
		return h.class == class
	})
	b.wake()
}

func (b *backlog) releaseAll() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.kept, b.released = nil, append(b.released, b.kept...)
	clear(b.classes)
	b.wake()
}

func (b *backlog) discard() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.kept, b.released, b.bytes = nil, nil, 0
	clear(b.classes)
}

func (b *backlog) wake() {
	select {
	case b.due <- struct{}{}:
	default:
	}
}

// take returns the next batch of released entries that are still valid at now, in Unix nanoseconds.
func (b *backlog) take(now int64) (jobs []job) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for len(b.released) > 0 && len(jobs) < maxTogether {
		if h := b.pop(&b.released); h.entry.Until > now && b.versions[h.version.slot].Load() == h.version.count {
			jobs = append(jobs, job{key: h.key, entry: h.entry})
		}
	}
	return jobs
}
