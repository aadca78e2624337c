package sharedcache

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"apiproxy.internal/dataplane/internal/cache/tier"
	"apiproxy.internal/dataplane/internal/cache/tier/tiertest"
	"apiproxy.internal/dataplane/internal/sys/clock/clocktest"
)

// hold leaves a response of class 1 in the backlog.
func (s *stage) hold(name, body string) {
	for !s.reuse.Unique(1) {
		s.Skip(1, tier.Key{}, 1)
	}
	s.Defer(1, []byte(name), NoKeys).Share(key(name), entry(body))
}

func withBacklog(t *testing.T, run func(t *testing.T, s *stage)) {
	clocktest.Virtual(t, func(t *testing.T) {
		start, s := time.Now(), &stage{store: new(tiertest.Memory)}
		s.Cache = New(s.store, Options{
			Wait: time.Second, Write: time.Second, Backlog: true,
			Clock: func() int64 { return int64(time.Since(start)) + 1 },
			Leaks: func([]byte) bool { return false }, Tell: func(bool, error) {}, Invalidate: func([]byte) {},
		})
		defer s.Close()
		synctest.Wait()
		run(t, s)
	})
}

func TestBacklogIsWrittenWhenWanted(t *testing.T) {
	const one = "\x00\x00\x00\x00\x00\x00\x00\x01"
	peer := func(s *stage, kind byte, payload string) {
		s.receive(slices.Concat([]byte{kind}, []byte(strings.Repeat("A", idLength)+payload)))
	}
	for name, c := range map[string]struct {
		event   func(s *stage)
		written bool
	}{
		"reuse of another class": {func(s *stage) { s.Reused(2) }, false},
		"reuse here":             {func(s *stage) { s.Reused(1) }, true},
		"reuse elsewhere":        {func(s *stage) { peer(s, kindReuse, one) }, true},
		"a new node":             {func(s *stage) { peer(s, kindSync, one) }, true},
		"shutdown":               {func(s *stage) { s.Flush(context.Background()) }, true},
		"a write here":           {func(s *stage) { s.Changed(tier.Key{}, []byte("x")); s.Reused(1) }, false},
		"a write elsewhere":      {func(s *stage) { peer(s, kindNotice, "x"); s.Reused(1) }, false},
		"expiry":                 {func(s *stage) { time.Sleep(time.Hour); s.Reused(1) }, false}, // virtual
		"an outage": {func(s *stage) {
			s.store.Fail(tiertest.Away)
			time.Sleep(5 * time.Second) // virtual
			s.store.Fail(nil)
			time.Sleep(time.Second) // virtual
			s.Reused(1)
		}, false},
	} {
		withBacklog(t, func(t *testing.T, s *stage) {
			s.hold("x", "body")
			c.event(s)
			synctest.Wait()
			if written := s.get(key("x"))[0] != nil; written != c.written {
				t.Errorf("%s: written = %v", name, written)
			}
		})
	}
}

func TestBacklogKeepsTheNewestWithinItsLimit(t *testing.T) {
	withBacklog(t, func(t *testing.T, s *stage) {
		const n, size = 2000, 8 << 10
		for i := range n {
			s.hold(fmt.Sprint(i), string(make([]byte, size)))
		}
		s.Reused(1)
		synctest.Wait()
		got := s.get(key("0"), key(fmt.Sprint(n-1)))
		if bytes := s.Stats().Written * size; got[0] != nil || got[1] == nil || bytes > maxBacklogBytes || bytes < maxBacklogBytes*9/10 {
			t.Errorf("%d bytes written; oldest %v, newest %v", bytes, got[0] != nil, got[1] != nil)
		}
		if s.backlog.bytes != 0 || s.writer.waiting.Load() != 0 {
			t.Errorf("%d and %d bytes are left", s.backlog.bytes, s.writer.waiting.Load())
		}
	})
}
