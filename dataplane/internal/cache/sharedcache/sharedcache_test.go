package sharedcache

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"apiproxy.internal/dataplane/internal/cache/tier"
	"apiproxy.internal/dataplane/internal/cache/tier/tiertest"
	"apiproxy.internal/dataplane/internal/sys/clock/clocktest"
)

// stage is a Cache in virtual time.
type stage struct {
	*Cache
	store *tiertest.Memory
	told  atomic.Int32 // how often it told of a change
}

func test(t *testing.T, run func(t *testing.T, s *stage)) {
	t.Helper()
	clocktest.Virtual(t, func(t *testing.T) {
		start := time.Now()
		s := &stage{store: new(tiertest.Memory)}
		s.Cache = New(s.store, Options{
			Wait: 20 * time.Millisecond, Write: time.Second,
			Clock: func() int64 { return int64(time.Since(start)) + 1 },
			Leaks: func(text []byte) bool { return string(text) == "secret" },
			Tell:  func(bool, error) { s.told.Add(1) },
		})
		defer s.Close()
		synctest.Wait() // until the store was found
		run(t, s)
	})
}

func key(name string) tier.Key { return tier.AnswerKey("", []byte(name)) }

func entry(body string) *tier.Entry {
	now := time.Now().UnixNano()
	return &tier.Entry{Stored: now, Until: now + int64(time.Hour), Key: []byte("k"), Body: []byte(body)}
}

func (s *stage) get(keys ...tier.Key) [][]byte {
	patience := s.Patience()
	return s.Get(&patience, keys)
}

func (s *stage) claim(answer tier.Key) tier.Claim {
	patience := s.Patience()
	before, _ := s.Claim(&patience, answer)
	return before
}

// A store that does not answer costs a few requests the time that they may wait, and then
// none; it is found again by itself.
func TestStoreThatHangs(t *testing.T) {
	test(t, func(t *testing.T, s *stage) {
		s.store.Fail(tiertest.Hang)
		begin := time.Now()
		for range 100 {
			if s.get(key("x")) != nil || s.claim(key("x")) != tier.Alone {
				t.Fatal("an answer")
			}
		}
		if took := time.Since(begin); took != failuresToGiveUp*20*time.Millisecond {
			t.Errorf("100 requests waited %v", took)
		}
		if stats := s.Stats(); stats.IsUp || stats.Errors[Get]+stats.Errors[ClaimKey] != failuresToGiveUp || stats.Skipped != 200-failuresToGiveUp {
			t.Errorf("%+v", stats)
		}
		s.store.Fail(nil)
		time.Sleep(2 * tryEvery)
		if s.get(key("x")) == nil || s.told.Load() != 2 {
			t.Errorf("not back; told %d times", s.told.Load())
		}
	})
}

// A client library that is reconnecting ignores ctx. Requests do not wait for it.
func TestStoreThatIgnoresTheDeadline(t *testing.T) {
	test(t, func(t *testing.T, s *stage) {
		reconnected := make(chan struct{})
		s.store.Fail(func(context.Context) error { <-reconnected; return nil })
		time.AfterFunc(2*time.Second, func() { close(reconnected) })
		begin := time.Now()
		for range 100 {
			if s.get(key("x")) != nil || s.claim(key("x")) != tier.Alone {
				t.Fatalf("a response after %v", time.Since(begin))
			}
		}
		if took := time.Since(begin); took != failuresToGiveUp*20*time.Millisecond {
			t.Errorf("100 requests waited %v", took)
		}
		// Nor does a node that stops, while the store is being tried.
		time.Sleep(time.Second)
		if s.Flush(t.Context()); time.Since(begin) >= 2*time.Second {
			t.Error("Flush waited for the store")
		}
		// A claim that was granted too late is not renewed.
		time.Sleep(2*time.Second + 2*tier.ClaimTime)
		if got := s.claim(key("x")); got != tier.Free {
			t.Errorf("%q after the store is back", got)
		}
	})
}

// However slow a store is, a request waits for all that it asks together no longer than it
// may.
func TestStoreThatIsSlow(t *testing.T) {
	test(t, func(t *testing.T, s *stage) {
		for each := time.Millisecond; each <= 20*time.Millisecond; each += time.Millisecond {
			s.store.Fail(func(ctx context.Context) error {
				select {
				case <-time.After(each):
					return nil
				case <-ctx.Done():
					return ctx.Err()
				}
			})
			patience, begin := s.Patience(), time.Now()
			for range 10 {
				s.Get(&patience, []tier.Key{key("x")})
				s.Claim(&patience, key("x"))
			}
			if took := time.Since(begin); took > 20*time.Millisecond {
				t.Errorf("%v for each operation: a request waited %v", each, took)
			}
		}
	})
}

// Nobody has to ask for it to be known that the store is away, and still is.
func TestStoreThatNobodyAsks(t *testing.T) {
	test(t, func(t *testing.T, s *stage) {
		s.store.Fail(tiertest.Away)
		time.Sleep(5 * time.Second)
		if s.Stats().IsUp {
			t.Error("it counts as there")
		}
		time.Sleep(2 * remindEvery)
		if n := s.told.Load(); n != 3 {
			t.Errorf("told %d times", n)
		}
	})
}

func TestWrites(t *testing.T) {
	test(t, func(t *testing.T, s *stage) {
		s.Share(key("a"), entry("a"))
		s.Share(key("b"), entry("secret"))
		s.Flush(context.Background())
		if got := s.get(key("a"), key("b")); got[0] == nil || got[1] != nil {
			t.Errorf("%q", got)
		}
		s.store.Fail(tiertest.Hang)
		large := string(make([]byte, 1<<20))
		for range 100 {
			s.Share(key("c"), entry(large))
			synctest.Wait() // what the writer has taken counts, too
		}
		if stats := s.Stats(); stats.Written != 1 || stats.Dropped != 100-(maxWaitingBytes>>20-1) {
			t.Errorf("%+v", stats)
		}
	})
}

// A claim holds for as long as its node lives, and is free at once when that says so.
func TestClaims(t *testing.T) {
	test(t, func(t *testing.T, s *stage) {
		if got := s.claim(key("x")); got != tier.Free {
			t.Fatalf("%q", got)
		}
		time.Sleep(10 * tier.ClaimTime)
		if got := s.claim(key("x")); got != tier.Asking {
			t.Errorf("%q while it is held", got)
		}
		s.Share(key("x"), entry("x"))
		s.End(key("x"), tier.Ended)
		s.End(key("x"), tier.Alone) // once is enough
		s.Flush(context.Background())
		if got := s.claim(key("x")); got != tier.Ended || s.get(key("x"))[0] == nil {
			t.Errorf("%q after its end", got)
		}
		s.End(key("x"), tier.Ended)
		time.Sleep(2 * tier.ClaimTime)
		if got := s.claim(key("x")); got != tier.Free {
			t.Errorf("%q long after its end", got)
		}
	})
}

// Who has changed a resource does not get the answer of before, though the store is away
// when he does.
func TestChangeWhileTheStoreIsAway(t *testing.T) {
	test(t, func(t *testing.T, s *stage) {
		changed := tier.ChangeKey("", []byte("r"))
		s.store.Fail(tiertest.Away)
		s.Changed(changed, []byte("r"))
		time.Sleep(10 * time.Second)
		s.store.Fail(nil)
		for !s.Stats().IsUp {
			time.Sleep(time.Millisecond)
		}
		got := s.get(changed)
		if len(got) != 1 || len(got[0]) != 8 {
			t.Fatalf("%q", got)
		}
		time.Sleep(time.Second)
		s.store.Do(func(all map[tier.Key][]byte) {
			if string(all[changed]) != string(got[0]) {
				t.Errorf("%q was written, not %q", all[changed], got[0])
			}
		})
	})
}
