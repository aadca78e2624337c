package sharedcache

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"apiproxy.internal/dataplane/internal/cache/tier"
	"apiproxy.internal/dataplane/internal/cache/tier/tiertest"
)

func TestReadsAreJoined(t *testing.T) {
	var q reads
	keys := []tier.Key{{1}, {2}}
	one, first, begins := q.join(parts, keys)
	if first != 0 || !begins {
		t.Error("the first one does not begin")
	}
	if r, first, begins := q.join(parts, keys); r != one || first != 2 || begins {
		t.Error("the second one does not join")
	}
	if r, _, begins := q.join(parts-1, keys); r == one || !begins {
		t.Error("one joins who cannot wait for that long")
	}
	two, _, _ := q.join(parts, keys)
	if r, _, begins := q.join(parts, make([]tier.Key, maxKeys)); r == two || !begins {
		t.Error("too much is read together")
	}
	q.end(two) // which is not the newest any more
	three, _, begins := q.join(parts, nil)
	if q.end(three); begins {
		t.Error("the end of an older one counts")
	}
	if _, _, begins := q.join(parts, keys); !begins {
		t.Error("one joins a read that is under way")
	}
}

// Each of those who read together gets his own.
func TestReadsTogether(t *testing.T) {
	test(t, func(t *testing.T, s *stage) {
		name := func(i int) tier.Key { return key(fmt.Sprint(i)) }
		for i := range 100 {
			s.Changed(name(i), nil) // whose mark is 8 bytes
		}
		time.Sleep(time.Second)
		var all sync.WaitGroup
		for i := range 100 {
			all.Go(func() {
				got := s.get(name(i), name(i+100), name(i))
				if len(got) != 3 || len(got[0]) != 8 || got[1] != nil || string(got[2]) != string(got[0]) {
					t.Errorf("%d: %q", i, got)
				}
			})
		}
		all.Wait()
		s.store.Fail(tiertest.Hang)
		for range 10 {
			all.Go(func() {
				patience, begin := s.Patience(), time.Now()
				if s.Get(&patience, []tier.Key{name(1)}) != nil || patience != 0 || time.Since(begin) != 20*time.Millisecond {
					t.Errorf("%d left after %v", patience, time.Since(begin))
				}
			})
		}
		all.Wait()
	})
}
