//go:build !race

package cache

import (
	"testing"

	"apiproxy.internal/dataplane/internal/codec/http1"
	"apiproxy.internal/dataplane/internal/outcome"
)

func TestAllocations(t *testing.T) {
	request := lines(t, "Host: a.test", "Accept: */*", "User-Agent: curl", "Cache-Control: max-age=50, max-stale", `If-None-Match: "b", "c"`, "X-A: 1")
	fields := lines(t, `Cache-Control: public, max-age=60`, "Date: "+date(0), "Expires: "+date(1e9), `ETag: "a"`, "Vary: User-Agent, Accept", "Content-Type: text/plain")
	k := Key{Provider: "p", Target: []byte("/p/x?a=1"), Method: outcome.MethodGet, Fields: request, Seen: all{}}
	a := Answer{Status: 200, Fields: fields, Complete: true, Asked: now, Received: now, Date: clock}
	w := ParseDirectives(outcome.MethodGet, request)
	m, _ := byDefault.Storable(&w, &a)
	var key, entry, head []byte
	var n int
	var parsed []http1.Field
	// In this order: a hit reads the head that the step before it wrote.
	for _, step := range []struct {
		name string
		run  func()
	}{
		{"key", func() { key, n = AppendKey(key[:0], &k) }},
		{"wish", func() { w = ParseDirectives(outcome.MethodGet, request) }},
		{"storable", func() { m, _ = byDefault.Storable(&w, &a) }},
		{"head", func() {
			entry = k.AppendEntry(entry[:0], key, n, byDefault.IsSelectedByVary(&a), fields)
			head = AppendHead(head[:0], &m, fields)
		}},
		{"hit", func() {
			matches, _ := k.Matches(entry, key, n)
			m, block, ok := ParseHead(head)
			parsed = StoredFields(parsed[:0], block)
			j := byDefault.Evaluate(&m, &w, now)
			if !ok || j.Use != Fresh || !matches || w.NotModified(m.Status, parsed) {
				t.Fatal("no hit")
			}
		}},
	} {
		step.run()
		if got := testing.AllocsPerRun(100, step.run); got != 0 {
			t.Errorf("%s: %v allocations, want 0", step.name, got)
		}
	}
}

// BenchmarkHit is what the rules cost at a hit, without the store.
func BenchmarkHit(b *testing.B) {
	request := lines(b, "Host: a.test", "Accept: */*", "User-Agent: curl", "Accept-Encoding: gzip")
	fields := lines(b, "Cache-Control: max-age=60", "Date: "+date(0), `ETag: "a"`, "Content-Type: text/plain", "X-A: 1", "X-B: 2")
	k := Key{Provider: "p", Target: []byte("/p/x?a=1"), Method: outcome.MethodGet, Fields: request, Seen: all{}}
	a := Answer{Status: 200, Fields: fields, Complete: true, Asked: now, Received: now, Date: clock}
	w := ParseDirectives(outcome.MethodGet, request)
	m, _ := byDefault.Storable(&w, &a)
	head := AppendHead(nil, &m, fields)
	key, n := AppendKey(nil, &k)
	entry := k.AppendEntry(nil, key, n, true, fields)
	var parsed []http1.Field
	b.ReportAllocs()
	for b.Loop() {
		w := ParseDirectives(outcome.MethodGet, request)
		key, _ = AppendKey(key[:0], &k)
		matches, _ := k.Matches(entry, key, n)
		m, block, _ := ParseHead(head)
		parsed = StoredFields(parsed[:0], block)
		if byDefault.Evaluate(&m, &w, now).Use != Fresh || !matches || w.NotModified(m.Status, parsed) {
			b.Fatal("no hit")
		}
	}
}
