package proxy

import (
	"strings"
	"testing"
	"time"

	"apiproxy.internal/dataplane/internal/downstream"
)

const roomIsFull = "queue of waiting requests is full"

func TestFullRoomIsNotBlamedIfNoWaitWouldHelp(t *testing.T) {
	for name, limits := range map[string]string{
		"the turn is beyond max_wait": "per_ip: {rate: 1/h, burst: 1, max_wait: 5s}",
		"the global limit refuses":    "per_ip: {rate: 100, burst: 100, max_wait: 5s}, global: {rate: 1, burst: 1}",
	} {
		inBubble(t, name, func(t *testing.T) {
			q := newQueueBench(t, "providers: {api: {UP}}\nserver: {max_in_flight: 1}\nrate_limit: {"+limits+"}")
			q.start("/api/1").want(t, 200, 0)
			c := q.start("/api/2")
			c.want(t, 429, 0)
			if strings.Contains(c.body, roomIsFull) {
				t.Errorf("the caller is told: %s", c.body)
			}
		})
	}
}

func TestSmallNodeLetsOneRequestOfAnAddressWait(t *testing.T) {
	inBubble(t, "", func(t *testing.T) {
		q := newQueueBench(t, "providers: {api: {UP}}\nserver: {max_in_flight: 4}\nrate_limit: {per_ip: {rate: 1, burst: 1, max_wait: 5s}}")
		q.start("/api/1").want(t, 200, 0)
		waiting := q.start("/api/2")
		q.start("/api/3").want(t, 429, 0, roomIsFull)
		waiting.want(t, 200, 1)
	})
}

func TestUploadsOfUnknownLengthFillTheRoomOfAnAddress(t *testing.T) {
	inBubble(t, "", func(t *testing.T) {
		b := newFailoverBench(t, situation{accounts: "none", document: "rate_limit: {per_ip: {rate: 100, burst: 1, max_wait: 5s}}"})
		var last *timedCaller
		for range 260 { // An address may take 16 MiB, and each upload counts as 64 KiB.
			session := b.session("POST /x {}")
			session.Head.Length = downstream.Chunked
			last = b.serve(session)
		}
		last.want(t, 429, 0, roomIsFull)
		nodeStops(b)
	})
}

func TestPreviewPromisesNoWaitAtANodeThatStops(t *testing.T) {
	inBubble(t, "", func(t *testing.T) {
		b := newFailoverBench(t, situation{accounts: "main", provider: mayQueue})
		inOrder(outOfQuota("main", time.Second), nodeStops)(b)
		if r := b.preview(*questionOf("GET /x")); r.Status != 503 {
			t.Errorf("status %d", r.Status)
		}
	})
}
