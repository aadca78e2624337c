package proxy

import (
	"strings"
	"testing"
	"time"
)

// lastingFailure fails one route until its probes are 2 s apart, and ends just after a probe. "#" in
// the request is a number. The breaker of the upstream stays closed.
func lastingFailure(request string) preparation {
	return func(b *failoverBench) {
		b.set("main", isDown)
		for i := range 12 {
			time.Sleep(2 * time.Second) // virtual
			b.finish(strings.ReplaceAll(request, "#", numbered("1", i)))
		}
	}
}

func TestWhatEndsTheWaitForAProbe(t *testing.T) {
	const page = "GET /page/99"
	playSituations(t, alone(with(map[string]situation{
		"the next probe's turn": {provider: mayQueue, request: page, tried: "main", got: "200 main", seconds: 2},
		"no max_wait":           {request: page, got: "503 proxy"},
		"the caller leaves":     {provider: mayQueue, request: page, meanwhile: callerLeaves(true), got: "503 proxy", seconds: 0.5},
		"the total timeout":     {provider: mayQueue + "timeout: {total: 1s}, ", request: page, got: "503 proxy", seconds: 1},
		"a full waiting room":   {provider: mayQueue, document: "server: {max_in_flight: 1}", request: page, got: "503 proxy"},
	}, isolating, lastingFailure("GET /page/#"))))
}

func TestAlternativesToTheWaitForAProbe(t *testing.T) {
	const page = "GET /page/99"
	stored := func(fields ...string) preparation {
		return earlier(1, page, "main", func(r *mockRequest) { r.reply(200, `{"result":"stored"}`, fields...) })
	}
	lasting := lastingFailure("GET /page/#")
	playSituations(t, alone(with(map[string]situation{
		"a stale copy is worse than a wait": {
			before: inOrder(stored("Cache-Control: max-age=1, stale-if-error=600"), lasting), request: page, tried: "main",
			got: "200 main", seconds: 2,
		},
		"a spare is better": {
			accounts: "main spare", request: page, tried: "spare", got: "200 spare",
			before: inOrder(brokenSpare, lasting),
		},
	}, isolating+mayQueue, nil)))
}

// probesBusy fills the three places for probes of a half-open upstream for a second.
func probesBusy(b *failoverBench) {
	inOrder(mainOutage, elapse(30*time.Second))(b)
	b.set("main", slowly(1, succeeds))
	for i := range 3 {
		b.send(numbered("GET /probe", i))
	}
}

func TestHalfOpenUpstreamWithAllProbesInFlight(t *testing.T) {
	playSituations(t, alone(map[string]situation{
		"a request is refused": {provider: mayQueue, before: probesBusy, got: "503 proxy"},
		"with isolate_failures, it waits": {
			provider: mayQueue + isolating, before: probesBusy, tried: "main", got: "200 main", seconds: 1, then: billed("main", 9),
		},
		"and then waits for its quota": {
			provider: mayQueue + isolating, before: probesBusy, meanwhile: atSecond(0.5, outOfQuota("main", 2*time.Second)),
			tried: "main", got: "200 main", seconds: 2.5,
		},
		"or is refused for quota": {
			provider: mayQueue + isolating, before: probesBusy, meanwhile: atSecond(0.5, outOfQuota("main", time.Hour)), got: "429 proxy",
			seconds: 1,
		},
		"a spare takes it": {accounts: "main spare", provider: mayQueue + isolating, before: probesBusy, tried: "spare", got: "200 spare"},
		"a fresh copy is served at once": {
			provider: mayQueue + isolating, got: "200 stored, degraded by cache",
			before: inOrder(earlier(1, "GET /x", "main", func(r *mockRequest) { r.reply(200, `{"result":"stored"}`, "Cache-Control: max-age=600") }), probesBusy),
		},
	}))
}

func TestPreviewAgreesWithTheBreaker(t *testing.T) {
	oneProbe := func(b *failoverBench) {
		inOrder(mainOutage, elapse(30*time.Second))(b)
		b.set("main", slowly(1, succeeds))
		b.send("GET /probe")
	}
	for name, row := range map[string]struct {
		before preparation
		status int
	}{
		"open":                 {mainOutage, 503},
		"half open":            {inOrder(mainOutage, elapse(30*time.Second)), 0},
		"one probe in flight":  {oneProbe, 0},
		"all probes in flight": {probesBusy, 503},
	} {
		inBubble(t, name, func(t *testing.T) {
			b := newFailoverBench(t, situation{accounts: "main"})
			row.before(b)
			for range 4 { // A preview takes no probe's place.
				if r := b.preview(*questionOf("GET /x")); r.Status != row.status {
					t.Errorf("status %d, want %d", r.Status, row.status)
				}
			}
			b.callers.Wait()
		})
	}
}

func TestWhichRepeatedFailuresOpenTheBreaker(t *testing.T) {
	const perTarget = "count_500s: per_target, "
	playSituations(t, alone(map[string]situation{
		"not the 500s of one GET": {provider: perTarget, before: earlier(5, "GET /y", "main", plainStatus(500)), tried: "main", got: "200 main"},
		"those with per_request":  {before: earlier(5, "GET /y", "main", plainStatus(500)), got: "503 proxy"},
		"its 503s":                {provider: perTarget, before: earlier(5, "GET /y", "main", isDown), got: "503 proxy"},
		"its 500s that break off": {provider: perTarget, before: earlier(5, "GET /y", "main", breaksOff(500)), got: "503 proxy"},
		"the 500s of one POST":    {provider: perTarget, before: earlier(5, "POST /y #", "main", plainStatus(500)), got: "503 proxy"},
		"one route with per_request": {
			provider: "isolate_failures: {}, count_500s: per_request, ", before: earlier(5, "GET /page/1#", "main", isDown),
			got: "503 proxy",
		},
		"a retry that fails as a probe": {
			provider: oneRetry, main: inTurn(plainStatus(503, "Retry-After: 2"), isDown), document: "circuit_breaker: {timeout: 1s}",
			meanwhile: atSecond(0.5, earlier(4, "POST /y {}", "main", isDown), func(b *failoverBench) { b.set("main", isDown) }),
			tried:     "main main main main main main", got: "503 main: page", seconds: 2, then: nextRequest("GET /z", "", "503 proxy", 0),
		},
		"one route's connections that time out": {
			provider: isolating, before: inOrder(connectTakes(time.Minute), earlier(5, "GET /page/1#", "main", succeeds)),
			got: "503 proxy",
		},
		"not one request between successes with per_request": {
			provider: "isolate_failures: {}, count_500s: per_request, ", tried: "main", got: "200 main",
			before: func(b *failoverBench) {
				for range 5 {
					inOrder(earlier(1, "POST /y {}", "main", succeeds), earlier(1, "GET /x", "main", isDown))(b)
				}
			},
		},
	}))
}

func TestWhatClosesTheBreakerOfARoute(t *testing.T) {
	failingCall := lastingFailure(rpcBody(`eth_call [{"to":"0x#"}]`))
	playSituations(t, alone(with(map[string]situation{
		"a batch in which the method succeeds": {
			before: failingCall, request: rpcBody(getBalance, ethCall), tried: "main", got: "200 main, main",
			then: nextRequest(rpcBody(`eth_call [{"to":"0xb"}]`), "main", "200 main", 0),
		},
		"not one in which it fails": {
			before: failingCall, request: rpcBody(getBalance, ethCall), main: inTurn(errorOfCalls(200, "eth_call", -32000, "failed")),
			tried: "main", got: "200 main, main: failed", then: nextRequest(rpcBody(`eth_call [{"to":"0xb"}]`), "", "503 proxy", 0),
		},
		"not a throttle of its probe": {
			before: inOrder(failingCall, elapse(2*time.Second)), request: rpcBody(ethCall), main: inTurn(throttles), tried: "main", got: "429 proxy",
			then: func(t *testing.T, b *failoverBench, _ *timedCaller) {
				time.Sleep(1500 * time.Millisecond) // virtual
				b.check(t, b.send(rpcBody(`eth_call [{"to":"0xb"}]`), noWait), "", "503 proxy", 0)
			},
		},
	}, asRPC+isolating, nil)))
}

func TestWaitForTheRetriesOfOthersEnds(t *testing.T) {
	// Four requests have just failed, and their retries are under way.
	retrying := func(b *failoverBench) {
		b.set("main", plainStatus(503, "Retry-After: 2"))
		for i := range 4 {
			b.send(numbered("GET /page/1", i))
		}
	}
	all := with(map[string]situation{
		"after a second":           {seconds: 1},
		"when the caller leaves":   {meanwhile: callerLeaves(true), seconds: 0.5},
		"at once without time":     {provider: "timeout: {total: 500ms}, "},
		"at once without max_wait": {fields: []string{noWait}},
	}, isolating+oneRetry, retrying)
	for name, s := range alone(all) {
		if s.main == nil {
			s.main = inTurn(isDown)
		}
		s.request, s.tried, s.got = "GET /page/99", "main", "503 main: page"
		all[name] = s
	}
	playSituations(t, all)
}

func TestNameOfAFailingRoute(t *testing.T) {
	var methods []string
	for letter := 'a'; letter <= 'q'; letter++ {
		methods = append(methods, "m"+string(letter))
	}
	for name, row := range map[string]struct{ provider, request, want string }{
		"each method once":      {asRPC, rpcBody(ethCall, getBalance, ethCall), "eth_call+eth_getBalance"},
		"sixteen methods":       {asRPC, rpcBody(methods...), strings.Join(methods[:16], "+")},
		"no key":                {"", "GET /keys/secret-main", "/keys/*"},
		"no id":                 {"", "GET /users/Ann_B", "/users/*"},
		"the root":              {"", "GET /", "/"},
		"calls in a REST body":  {"", "POST /queue " + rpcBody(ethCall), "/queue"},
		"a body that is no RPC": {asRPC, `{"query":1`, "/"},
	} {
		inBubble(t, name, func(t *testing.T) {
			b := newFailoverBench(t, situation{accounts: "main", provider: row.provider + isolating})
			earlier(6, row.request, "main", isDown)(b)
			if got := b.preview(*questionOf(row.request)).Breaker.FailingRoute; got != row.want {
				t.Errorf("the route is %q, want %q", got, row.want)
			}
		})
	}
}

func TestRequestThatHasFailedBeforeGetsNoRetry(t *testing.T) {
	down := inTurn(isDown)
	playSituations(t, with(map[string]situation{
		"at a spare": {
			before: inOrder(outOfQuota("main", time.Hour), earlier(1, "GET /x", "spare", isDown)), spare: down, tried: "spare",
			got: "503 spare: page",
		},
		"at the first upstream, after a spare": {
			provider: mayQueue, before: inOrder(brokenSpare, earlier(1, "GET /x", "main", isDown), outOfQuota("main", time.Second)), spare: down, main: down,
			tried: "spare main", got: "503 main: page", seconds: 1,
		},
	}, isolating+oneRetry, nil))
}

func TestFullRoomRefusesTheWaitForRetries(t *testing.T) {
	failTogether := func(b *failoverBench) {
		b.set("main", slowly(1, plainStatus(503, "Retry-After: 2")))
		for i := range 14 {
			b.send(numbered("GET /page/1", i))
		}
	}
	playSituations(t, map[string]situation{"": {
		accounts: "main", provider: isolating + oneRetry, document: "server: {max_in_flight: 16}", before: failTogether,
		request: "GET /page/99", main: inTurn(slowly(1.1, isDown)), tried: "main", got: "503 main: page", seconds: 1.1,
	}})
}
