package store

import (
	"fmt"
	"testing"
)

type anyEntry struct{}

func (anyEntry) Choose(_, _ []byte) (int64, bool) { return 0, true }

func TestBackfillLeavesHotEntries(t *testing.T) {
	const size, second = 4 << 20, int64(1e9)
	s := New(size, size/8, Memory{Alloc: func(n int) []byte { return make([]byte, n) }, Free: func([]byte) {}})
	put := func(name string, bytes int, now int64) {
		if k := key(name, ""); bytes < 1000 || s.AdmitsLarge(k.Bytes[:k.Group], bytes, now) {
			s.Put(k, &Entry{Body: make([]byte, bytes), Until: 1 << 60}, now)
		}
	}
	has := func(name string, now int64) bool {
		k := key(name, "")
		_, _, ok := s.Get(k.Bytes[:k.Group], anyEntry{}, now, nil, nil)
		return ok
	}
	for i := range 100 {
		put(fmt.Sprint("hot", i), 100, 0)
	}
	for i := range int64(3000) { // 25 times the store in five minutes; hot entries are read once a minute
		put(fmt.Sprint("old", i), 35_000, i*second/10)
		for j := 0; j < 100 && i%600 == 0; j++ {
			if !has(fmt.Sprint("hot", j), i*second/10) {
				t.Fatalf("hot entry %d is gone after %d large ones", j, i)
			}
		}
	}
	put("old2990", 35_000, 300*second)
	if !has("old2990", 300*second) {
		t.Error("a large entry that is asked for twice is not stored")
	}
}
