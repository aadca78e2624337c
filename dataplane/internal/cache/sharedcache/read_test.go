package sharedcache

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"apiproxy.internal/dataplane/internal/cache/tier"
	"apiproxy.internal/dataplane/internal/cache/tier/tiertest"
)

func TestReadsAreJoined(t *testing.T) {
	var q reads
	keys := []tier.Key{{1}, {2}}
	one, first, _, begins := q.join(parts, keys)
	if first != 0 || !begins {
		t.Error("the first one does not begin")
	}
	if r, first, _, begins := q.join(parts, keys); r != one || first != 2 || begins {
		t.Error("the second one does not join")
	}
	if r, _, _, begins := q.join(parts-1, keys); r == one || !begins {
		t.Error("one joins who cannot wait for that long")
	}
	two, _, _, _ := q.join(parts, keys)
	if r, _, _, begins := q.join(parts, make([]tier.Key, maxKeys)); r == two || !begins {
		t.Error("too much is read together")
	}
	q.end(two) // which is not the newest any more
	three, _, _, begins := q.join(parts, nil)
	q.end(three)
	if begins {
		t.Error("the end of an older one counts")
	}
	if _, _, _, begins := q.join(parts, keys); !begins {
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
		time.Sleep(time.Second) // virtual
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

func TestMissTakesTwoOperations(t *testing.T) {
	test(t, func(t *testing.T, s *stage) {
		operations := func() (n int) {
			s.store.Do(func(map[tier.Key][]byte) { n = s.store.Gets + s.store.Claims + s.store.Puts })
			return n
		}
		before, patience := operations(), s.Patience()
		if values, won := s.GetAndClaim(&patience, []tier.Key{key("x")}, true); !won || values[0] != nil {
			t.Fatalf("%q, won %v", values, won)
		}
		e := entry("x")
		e.EndsClaim = true
		s.Share(key("x"), e)
		synctest.Wait()
		s.End(key("x"), tier.Ended)
		synctest.Wait()
		if n := operations() - before; n != 2 {
			t.Errorf("%d operations", n)
		}
		if got := s.claim(key("x")); got != tier.Ended || s.get(key("x"))[0] == nil {
			t.Errorf("%q after the write", got)
		}
	})
}

// Of those who read together one wins each claim. It is renewed, and outlasts a partial write.
func TestClaimsTogether(t *testing.T) {
	test(t, func(t *testing.T, s *stage) {
		var winners [10]atomic.Int32
		var all sync.WaitGroup
		for i := range 100 {
			all.Go(func() {
				patience := s.Patience()
				if _, won := s.GetAndClaim(&patience, []tier.Key{key(fmt.Sprint(i % 10)), key("other")}, i%3 != 0); won {
					winners[i%10].Add(1)
				}
			})
		}
		all.Wait()
		s.Share(key("0"), entry("part of a batch"))
		time.Sleep(3 * tier.ClaimTime) // virtual
		for i := range winners {
			if n, got := winners[i].Load(), s.claim(key(fmt.Sprint(i))); n != 1 || got != tier.Asking {
				t.Errorf("key %d: %d winners, %q", i, n, got)
			}
		}
	})
}

func TestExpectsMissFollowsTheTraffic(t *testing.T) {
	test(t, func(t *testing.T, s *stage) {
		for _, found := range []bool{false, true, false} {
			for range 5 {
				s.Learn(1, found)
			}
			if s.ExpectsMiss(1) == found || s.ExpectsMiss(2) {
				t.Errorf("after lookups with found = %v", found)
			}
		}
	})
}
