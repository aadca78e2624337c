package store

import (
	"fmt"
	"testing"
)

func TestRewritingEvictsNothingFromASparseStore(t *testing.T) {
	s := New(1<<20, 1000, heap)
	entry := &Entry{Body: make([]byte, 1000), Until: 1}
	for i := range 300 {
		s.Put(key(fmt.Sprint("history", i), ""), entry, 0)
	}
	for i := range 10_000 {
		s.Put(key(fmt.Sprint("price", i%50), ""), entry, 0)
	}
	check(t, s)
	if total := s.Total(); total.Entries != 350 || total.Evictions != 0 {
		t.Errorf("%+v", total)
	}
}
