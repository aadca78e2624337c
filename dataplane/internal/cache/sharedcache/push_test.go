package sharedcache

import (
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"apiproxy.internal/dataplane/internal/cache/tier"
	"apiproxy.internal/dataplane/internal/cache/tier/tiertest"
)

func takeBodies(c *Cache, name string) (bodies []string) {
	c.TakePushed(key(name), false, func(p tier.Pushed) {
		for _, value := range p.Values {
			e, _ := tier.Decode(value, maxPushSize)
			bodies = append(bodies, string(e.Body))
		}
	})
	return bodies
}

func TestPushes(t *testing.T) {
	test(t, func(t *testing.T, s *stage) {
		options := s.options
		options.Invalidate = func([]byte) {}
		other := New(s.store, options)
		defer other.Close()
		push := func(name, body string) {
			s.Push(key(name), entry(body))
			synctest.Wait()
		}
		push("x", "first")
		push("x", "secret")
		push("y", "another group")
		s.store.Fail(tiertest.Away)
		push("x", "lost")
		s.store.Fail(nil)
		push("x", "last")
		for range maxReads {
			if got := takeBodies(other, "x"); !slices.Equal(got, []string{"first", "last"}) {
				t.Errorf("adopted %q", got)
			}
		}
		other.inbox.changing.Lock() // A hit with nothing to adopt needs no lock.
		defer other.inbox.changing.Unlock()
		if got := takeBodies(other, "x"); got != nil || s.writer.waiting.Load() != 0 {
			t.Errorf("adopted %q again; %d bytes wait", got, s.writer.waiting.Load())
		}
	})
}

func TestInboxIsBounded(t *testing.T) {
	for _, row := range []struct{ size, sent, kept int }{
		{3, 1, 0},
		{100, maxPushed + 10, maxPushed},
		{maxPushSize, 20, maxPushedBytes / maxPushSize},
		{maxPushSize + 1, 1, 0},
	} {
		var in inbox
		payload := make([]byte, row.size)
		for range row.sent {
			payload[0]++
			in.add(payload)
		}
		kept := in.list()
		if len(kept) != row.kept || (row.kept > 0 && kept[row.kept-1].key[0] != payload[0]) {
			t.Errorf("%+v: kept %d, or not the newest", row, len(kept))
		}
	}
}

// The notice follows all earlier pushes and writes, and a peer that never confirms is awaited once.
func TestReplaceBesideASilentNode(t *testing.T) {
	test(t, func(t *testing.T, s *stage) {
		const peer = "AAAAAAAAAAAAAAAA"
		const entries = 3 * maxTogether
		s.receive([]byte("s" + peer + "12345678"))
		synctest.Wait()
		kinds := make(chan byte, 16)
		s.store.Listen(peer, func(m []byte) {
			kinds <- m[0]
			if m[0] == 'n' && (string(m[1+idLength:]) != "x" || s.counts.written.Load() != entries) {
				t.Errorf("notice %q after %d writes", m, s.counts.written.Load())
			}
		}, func() {})
		s.Push(key("x"), entry("items"))
		for range entries {
			s.Share(key("x"), entry("new"))
		}
		began := time.Now()
		s.Replace(key("change"), []byte("x"))
		s.Replace(key("change"), []byte("secret"))
		if took := time.Since(began); took != s.options.Wait {
			t.Errorf("waited %v for a silent node, want %v once", took, s.options.Wait)
		}
		var got []byte
		for len(kinds) > 0 {
			got = append(got, <-kinds)
		}
		if string(got) != "pnss" {
			t.Errorf("messages %q", got)
		}
	})
}

func TestUnwrittenReplacementsAreRetriedAndBounded(t *testing.T) {
	test(t, func(t *testing.T, s *stage) {
		s.store.Fail(tiertest.Away)
		s.Share(key("x"), entry("new"))
		synctest.Wait()
		s.Replace(key("change"), []byte("x"))
		synctest.Wait()
		s.store.Fail(nil)
		time.Sleep(2 * time.Second) // virtual
		s.store.Do(func(values map[tier.Key][]byte) {
			if values[key("change")] == nil {
				t.Error("the store's old copy is still valid")
			}
		})

		s.store.Fail(tiertest.Hang)
		for i := range maxChanges {
			s.invalidateInstead(job{key: key(strconv.Itoa(i)), replaced: []byte("x")})
		}
		s.writer.mu.Lock()
		defer s.writer.mu.Unlock()
		if got := len(s.writer.changes); got != maxChanges/2 {
			t.Errorf("%d changes wait, want %d", got, maxChanges/2)
		}
	})
}
