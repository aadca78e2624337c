package breaker

import (
	"fmt"
	"testing"
	"time"
)

func TestPeersCountEachRouteAndSubjectOnce(t *testing.T) {
	failing := func(first int, request func(n int) *Request) *Breaker {
		b := New(Config{FailureThreshold: 5, Timeout: time.Minute})
		b.Join(func() {})
		b.Follow(false, 2)
		for n := range 3 {
			permit, _, _, _ := b.Acquire(1)
			b.Done(1, permit.ForRequest(request(first+n)), Failure)
		}
		return b
	}
	for name, row := range map[string]struct {
		request func(n int) *Request
		opens   bool
	}{
		"one route":   {func(n int) *Request { return &Request{Routes: []string{"a"}, Subject: uint32(n)} }, false},
		"one subject": {func(n int) *Request { return &Request{Routes: []string{fmt.Sprint(n)}, Subject: 1} }, false},
		"one method":  {func(n int) *Request { return &Request{Routes: []string{"a", fmt.Sprint(n)}, Subject: uint32(n)} }, false},
		"all differ":  {func(n int) *Request { return &Request{Routes: []string{fmt.Sprint(n)}, Subject: uint32(n)} }, true},
	} {
		evidence, _ := failing(1, row.request).Gossip(1)
		if got := failing(4, row.request).HearPeers(1, []Peer{{evidence, 1}}).Changed(); got != row.opens {
			t.Errorf("%s: opens is %v", name, got)
		}
	}
}

func TestBlameIsBounded(t *testing.T) {
	b := &New(Config{FailureThreshold: 1, Timeout: time.Minute}).Blame
	var newest *Request
	for n := range 2 * maxRecords {
		newest = &Request{Routes: []string{fmt.Sprint(n)}, Hash: uint64(n)}
		b.CountFailure(1, newest, false)
		b.CountFailure(1, &Request{Routes: []string{"busy"}, Subject: uint32(n), Hash: uint64(n) << 32}, false)
	}
	b.CountFailure(1, newest, false)
	if listed, _ := b.FailingRoutes(1); len(b.requests) != maxRecords || len(b.routes) != maxRecords || len(listed) != maxListed {
		t.Errorf("it has %d requests and %d routes, and lists %d", len(b.requests), len(b.routes), len(listed))
	}
	for _, route := range b.routes {
		if len(route.subjects) > maxTargets {
			t.Errorf("a route has %d subjects", len(route.subjects))
		}
	}
	if scope, _ := b.Wait(1, newest); scope != RequestScope {
		t.Errorf("the newest request has the scope %q", scope)
	}
	if scope, _ := b.Wait(1+rememberedFor, newest); scope != "" || !b.IsEmpty(1+rememberedFor) {
		t.Error("failures are remembered for too long")
	}
}

func TestRetriesStopWhileAllRoutesFail(t *testing.T) {
	request := func(n int) *Request { return &Request{Routes: []string{fmt.Sprint(n)}, Hash: uint64(n)} }
	for name, recovers := range map[string]func(b *Blame) (now int64){
		"a success": func(b *Blame) int64 {
			b.Succeeded(request(99))
			return 1
		},
		"a reset": func(b *Blame) int64 {
			b.clear()
			return 1
		},
		"an hour": func(*Blame) int64 { return 1 + rememberedFor },
	} {
		b := &New(Config{FailureThreshold: 5, Timeout: time.Minute}).Blame
		for n := range 8 {
			if _, ban := b.CountFailure(1, request(n), false); ban.Applies != (n >= 5) {
				t.Errorf("%s: the ban is %+v for route %d", name, ban, n)
			}
			b.CountFailure(1, request(0), false) // A request that keeps failing counts once.
		}
		if _, ban := b.CountFailure(recovers(b), request(8), false); ban.Applies {
			t.Errorf("there is no retry after %s", name)
		}
	}
}
