package store

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"apiproxy.internal/dataplane/internal/cache/offheap"
)

// whileMoving is memory that calls f in the middle of each Resize: one shard has
// moved, the others have not.
func whileMoving(f func()) Memory {
	m := heap
	m.Free = func([]byte) {
		if do := f; do != nil {
			f = nil
			do()
		}
	}
	return m
}

// A store that moves forgets what is invalidated, keeps what is put, and finds
// what it has.
func TestStoreWhileItMoves(t *testing.T) {
	var s *Store
	resource := func(i int) []byte { return fmt.Appendf(nil, "r%d\x00", i) }
	put := func(i int, body string) {
		k := key(fmt.Sprint("r", i), "v")
		s.Put(k, &Entry{Body: []byte(body), Until: 1, Generation: s.Generation(), Changes: s.Changes(resource(i))}, 0)
	}
	get := func(i int) string {
		_, body, _ := s.get(key(fmt.Sprint("r", i), "v"), 0, nil, nil)
		return string(body)
	}
	const n = 60
	s = New(8<<20, 4096, whileMoving(func() {
		for i := range n {
			switch i % 3 {
			case 0:
				s.Invalidate(resource(i))
			case 1:
				put(i, "new")
				s.Invalidate(resource(i))
			case 2:
				if got := get(i); got != "old" {
					t.Errorf("%d is not found while the store moves: %q", i, got)
				}
			}
		}
	}))
	for i := range n {
		put(i, "old")
	}
	s.Resize(16<<20, 4096, 0)
	check(t, s)
	for i := range n {
		if got, want := get(i), map[bool]string{true: "old"}[i%3 == 2]; got != want {
			t.Errorf("%d is %q after the move, want %q", i, got, want)
		}
	}
}

// While answers are fetched, confirmed and read by many, and the store moves again
// and again, a change or a purge that has returned leaves no answer from before it.
func TestChangesAgainstFetchesAndMoves(t *testing.T) {
	const resources = 20
	s := New(8<<20, 1000, Memory{offheap.Alloc, offheap.Free, offheap.Populate})
	defer s.Resize(0, 0, 0)
	var truth [resources]atomic.Uint64 // what the provider answers now
	stop := make(chan struct{})
	var others sync.WaitGroup
	until := func(f func(i int)) {
		others.Go(func() {
			for i := 0; ; i++ {
				select {
				case <-stop:
					return
				default:
					f(i)
				}
			}
		})
	}
	for f := range 3 {
		until(func(i int) {
			r := (i*7 + f) % resources
			k := key(fmt.Sprint("r", r), fmt.Sprint("v", i%3))
			e := Entry{Until: 1, Generation: s.Generation()}
			_, body, found := s.get(k, 0, nil, nil)
			e.Changes = s.Changes(k.Bytes[:k.Group])
			if now := binary.BigEndian.AppendUint64(nil, truth[r].Load()); !found || !bytes.Equal(body, now) { // else it is confirmed
				body = now
			}
			e.Body = body
			s.Put(k, &e, 0)
		})
	}
	until(func(i int) { s.Resize([]int64{8 << 20, 2 << 20, 16 << 20, 0, 4 << 20}[i%5], 1000, 0) })
	for i := range 1000 {
		r := i * 7 % resources
		truth[r].Add(1)
		k := key(fmt.Sprint("r", r), fmt.Sprint("v", i%3))
		if i%20 == 0 {
			s.Purge(func(key []byte) bool { return bytes.HasPrefix(key, k.Bytes[:k.Group]) })
		} else {
			s.Invalidate(k.Bytes[:k.Group])
		}
		for j := range 3 * resources { // what is late may come back later, too
			k := key(fmt.Sprint("r", j/3), fmt.Sprint("v", j%3))
			if _, body, found := s.get(k, 0, nil, nil); found && binary.BigEndian.Uint64(body) < truth[j/3].Load() {
				t.Fatalf("%q was changed and has answer %d, the provider's is %d", k.Bytes, binary.BigEndian.Uint64(body), truth[j/3].Load())
			}
		}
	}
	close(stop)
	others.Wait()
	check(t, s)
}
