package node

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/dataplane/internal/cache"
	"apiproxy.internal/dataplane/internal/member"
	"apiproxy.internal/shared/testkit/waittest"
	"apiproxy.internal/shared/wire"
)

// purged is what the next report would say of purges.
func (b *bench) purged() []wire.Purged {
	purged := make(chan []wire.Purged, 1)
	b.cluster.loop.Tell(func(m *member.Member, now int64) { purged <- m.PurgesDone(now) })
	return <-purged
}

// What the leader tells is purged in order and reported; what it repeats is not
// done again, and a newer list takes the place of one that nobody has looked at.
func TestPurgesAreCarriedOut(t *testing.T) {
	b := start(t, func(o *Options) { o.NATSURL = noNATS })
	b.follow(entry(t, 5, b.upstream, unlimited))
	entries := func() int64 { return b.state.Cache().Total().Entries }
	fill := func(want int64, paths ...string) {
		t.Helper()
		for _, path := range paths {
			b.get(path)
		}
		if got := entries(); got != want {
			t.Fatalf("%d entries, want %d", got, want)
		}
	}
	tell := func(epoch uint64, list ...wire.Purge) {
		b.hear(wire.Answer{Head: wire.Now(), Incarnation: b.incarnation, Nonce: b.clock(), Epoch: epoch, Nodes: 1, Revision: 5, Purges: list})
	}
	done := func(want string) {
		t.Helper()
		waittest.Until(t, want+" is done", func() bool { return slices.ContainsFunc(b.purged(), func(d wire.Purged) bool { return d.ID == want }) })
	}
	a, prefix, exact := wire.Purge{ID: "a"}, wire.Purge{ID: "b", Provider: "up", Prefix: "/up/x"}, wire.Purge{ID: "c", Exact: "/up/y?q=secret", Author: "ann"}

	fill(1, "/up/x")
	tell(7) // nothing to do: the copies stay
	tell(7, a)
	done("a") // a node that has just started forgets what it has
	fill(4, "/up/x/1", "/up/x?2", "/up/y?q=secret", "/up/y")
	tell(7, a, prefix)
	done("b")
	fill(2)
	fill(4, "/up/x/1", "/up/x?2")
	tell(7, a, prefix) // the leader had not heard yet
	tell(6, a, prefix, exact)
	tell(7, prefix, exact)
	done("c")
	fill(3)
	want := []wire.Purged{{ID: "a", Entries: 1}, {ID: "b", Entries: 2}, {ID: "c", Entries: 1}}
	if got := b.purged(); !slices.Equal(got, want) {
		t.Errorf("reported %+v, want %+v", got, want)
	}
	if want := "api_proxy_cache_purged_total 4\n"; !b.metricsHave(want) {
		t.Errorf("no %q", want)
	}
	// The list is another one: whatever was in the old one, it may have been missed.
	tell(8, wire.Purge{ID: "z", Exact: "/up/nothing"})
	done("z")
	fill(0)
	log := b.stderr.get()
	if !strings.Contains(log, "may have missed a purge") || !strings.Contains(log, "id=c") || strings.Contains(log, "secret") {
		t.Error(log)
	}
}

func TestStandaloneNodeIsPurged(t *testing.T) {
	b := start(t, func(o *Options) { o.AdminListen = "127.0.0.1:0" })
	b.get("/up/a")
	b.get("/up/b")
	for _, row := range []struct{ body, field, want string }{
		{`{"provider":"upp"}`, "", "is not the name of a provider"},
		{`{"provder":"up"}`, "", "provder"},
		{``, "", "422"},
		{`{"provider":"up"}`, "X-Forwarded-For: 203.0.113.7\r\n", "403"},
		{`{"exact":"/up/a"}`, "", `"entries":1`},
		{`{"provider":"up"}`, "", `"entries":1`},
	} {
		request := fmt.Sprintf("POST /api/v1/cache/purge HTTP/1.1\r\nHost: n\r\nConnection: close\r\n%sContent-Length: %d\r\n\r\n%s", row.field, len(row.body), row.body)
		if got := b.raw(b.AdminAddr(), request); !strings.Contains(got, row.want) {
			t.Errorf("%s: no %q in %s", row.body, row.want, got)
		}
	}
	key := cache.AppendResource(nil, "up", []byte("/up/a"))
	if known := b.shared.KnownPurges(); !known.Outdates(key, b.started.UnixNano()) || known.Outdates(key, time.Now().Add(time.Minute).UnixNano()) {
		t.Error("the purge does not apply to what Redis had before it, and only to that")
	}
}
