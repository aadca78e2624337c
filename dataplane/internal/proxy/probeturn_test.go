package proxy

import (
	"strings"
	"testing"
	"time"

	"apiproxy.internal/dataplane/internal/upstream/breaker"
)

func TestRefusedProbeFreesItsPlaceForASiblingAccount(t *testing.T) {
	all := map[string]situation{
		"a throttle of unknown length": {accounts: "main:terse sibling:terse", main: inTurn(inChunks(429, "Server: a", 0, "main: page"))},
		"a bad key":                    {accounts: "main sibling", main: inTurn(wholeError(401, 0, "invalid key"))},
	}
	for name, s := range all {
		s.document, s.tried, s.got = "circuit_breaker: {half_open_requests: 1}", "main sibling", "200 sibling"
		all[name] = s
	}
	playSituations(t, with(all, "", inOrder(mainOutage, elapse(30*time.Second))))
}

func TestProbeOfARouteKeepsItsTurn(t *testing.T) {
	const page = "GET /page/99"
	playSituations(t, alone(with(map[string]situation{
		"it is repeated after a throttle": {
			before: inOrder(lastingFailure("GET /page/#"), elapse(2*time.Second)), request: page, main: inTurn(throttles, succeeds),
			tried: "main main", got: "200 main", seconds: 1,
		},
	}, isolating+oneRetry, nil)))
}

func TestRouteHasNoBreakerWithPerRequest(t *testing.T) {
	playSituations(t, map[string]situation{"": {
		accounts: "main", provider: "isolate_failures: {}, count_500s: per_request, ", request: "GET /page/99", tried: "main", got: "200 main",
		before: func(b *failoverBench) {
			for i := range 10 {
				inOrder(earlier(1, "POST /y {}", "main", succeeds), earlier(1, numbered("GET /page/1", i), "main", isDown))(b)
			}
		},
	}})
}

func TestRetryAfterNamesTheOutageAndNotTheRoute(t *testing.T) {
	playSituations(t, map[string]situation{"": {
		accounts: "main", provider: isolating, request: "GET /page/99", got: "503 proxy",
		before: inOrder(lastingFailure("GET /page/#"), elapse(1500*time.Millisecond), earlier(5, "POST /outage# {}", "main", hangsUp)),
		then: func(t *testing.T, _ *failoverBench, c *timedCaller) {
			if wait := c.retryAfter(); wait != 2*time.Second {
				t.Errorf("the caller is told to wait %v", wait)
			}
		},
	}})
}

func TestWaitForAProbeKeepsBillAndBreakers(t *testing.T) {
	bothAreDown := func(b *failoverBench) {
		inOrder(mainOutage, elapse(30*time.Second))(b)
		b.set("main", slowly(1, succeeds))
		for i := range 3 {
			b.send(numbered("GET /probe", i))
		}
		b.set("spare", hangsUp)
		for i := range 15 {
			b.finish(numbered("GET /other", i), noWait)
		}
	}
	playSituations(t, with(map[string]situation{
		"a failover that waits is charged once": {
			before: inOrder(spareProbesBusy, elapse(7*time.Second)), main: inTurn(isDown), tried: "main spare", got: "200 spare", seconds: 1,
			then: billed("spare", 9),
		},
		"the permit is not valid at a spare that is down": {
			before: bothAreDown, meanwhile: atSecond(0.5, outOfQuota("main", time.Hour)), got: "503 proxy", seconds: 1,
		},
		"an expired copy is no alternative": {
			accounts: "main", tried: "main", got: "200 main", seconds: 1,
			before: inOrder(earlier(1, "GET /x", "main", func(r *mockRequest) {
				r.reply(200, `{"result":"stored"}`, "Cache-Control: max-age=1, must-revalidate", `ETag: "a"`)
			}), probesBusy),
		},
	}, isolating+mayQueue, nil))
}

func TestPreviewChangesNoBreaker(t *testing.T) {
	inBubble(t, "", func(t *testing.T) {
		b := newFailoverBench(t, situation{accounts: "main"})
		inOrder(mainOutage, elapse(30*time.Second))(b)
		b.proxy.BreakerChanged = func(_ string, change breaker.Transition) { t.Errorf("the log has %v", change) }
		b.preview(*questionOf("GET /x"))
	})
}

func TestMalformedBatchCountsForItsPath(t *testing.T) {
	for name, request := range map[string]string{"empty": "[]", "cut off": "[" + rpcBody(ethCall) + `,{"id"`} {
		inBubble(t, name, func(t *testing.T) {
			b := newFailoverBench(t, situation{accounts: "main", provider: asRPC + isolating})
			earlier(6, request, "main", isDown)(b)
			if got := b.preview(*questionOf(request)).Breaker.FailingRoute; got != "/" {
				t.Errorf("the route is %q", got)
			}
		})
	}
}

func TestStalledStreamsCountForTheModelOfALongPrompt(t *testing.T) {
	inBubble(t, "", func(t *testing.T) {
		b := newFailoverBench(t, situation{accounts: "main:bare", provider: isolating + "timeout: {read: 1s}, "})
		b.set("main", func(r *mockRequest) {
			r.write("HTTP/1.1 200 OK\r\n" + eventStream + "\r\nTransfer-Encoding: chunked\r\n\r\n1\r\na\r\n")
		})
		for i := range 6 {
			b.send(numbered(`POST /chat {"model":"large","prompt":"`+strings.Repeat("x", 60<<10), i) + `"}`)
		}
		b.callers.Wait()
		if got := b.preview(*questionOf(`POST /chat {"model":"large"}`)).Breaker.FailingRoute; got != "/chat large" {
			t.Errorf("the route is %q", got)
		}
	})
}
