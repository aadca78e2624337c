package proxy

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"
	"time"

	"apiproxy.internal/dataplane/internal/outcome"
	"apiproxy.internal/dataplane/internal/upstream/breaker"
)

// traced is the header of a request that explainedAs looks up.
const traced = "X-Request-ID: traced"

// explainedAs compares the attempts that `apiproxy explain` lists, each as "ACCOUNT STATUS OUTCOME".
func explainedAs(want ...string) func(*testing.T, *failoverBench, *timedCaller) {
	return func(t *testing.T, b *failoverBench, _ *timedCaller) {
		var got []string
		for _, try := range b.explained("traced").Tries {
			got = append(got, fmt.Sprint(try.Account, " ", try.Status, " ", try.Outcome))
		}
		if !slices.Equal(got, want) {
			t.Errorf("the attempts are %q, want %q", got, want)
		}
	}
}

var idleConnection = earlier(1, "GET /first", "main", succeeds)

func TestOnlyAClosedIdleConnectionIsWorthAResend(t *testing.T) {
	closesLate, goesDown := inTurn(slowly(1, hangsUp)), atSecond(0.5, unreachable("main"))
	playSituations(t, alone(with(map[string]situation{
		"it was closed": {main: inTurn(hangsUp, succeeds), tried: "main main", got: "200 main"},
		"the response breaks off": {
			fields: []string{traced}, main: inTurn(breaksOff(200), succeeds), tried: "main", got: "502 proxy", then: explainedAs("main 0 connection_broken"),
		},
		"the provider is silent":    {provider: "timeout: {read: 2s}, ", main: slowSuccess, tried: "main", got: "504 proxy", seconds: 2.25},
		"the first sending is paid": {main: closesLate, meanwhile: goesDown, tried: "main", got: "502 proxy", seconds: 1, then: billed("main", 2)},
		"the first sending of a hedged read": {
			provider: "hedge: {after: 5s}, ", main: closesLate, meanwhile: goesDown, tried: "main", got: "502 proxy", seconds: 1,
			then: billed("main", 2),
		},
		"a write takes a connection that was just used": {
			request: "POST /x {}", tried: "main", got: "200 main",
			then: func(t *testing.T, b *failoverBench, _ *timedCaller) {
				if b.dials != 1 {
					t.Errorf("%d connections", b.dials)
				}
			},
		},
	}, "", idleConnection)))
}

func TestTraceTimeoutOnlyLengthensTraces(t *testing.T) {
	trace := rpcBody(`debug_traceTransaction ["0x1"]`)
	playSituations(t, alone(with(map[string]situation{
		"a trace": {provider: "timeout: {read: 2s}, trace_timeout: 1m, ", request: trace, main: slowSuccess, tried: "main", got: "200 main", seconds: 20},
		"another call": {
			provider: "timeout: {read: 2s}, trace_timeout: 1m, ", request: rpcBody(ethCall), main: slowSuccess, tried: "main",
			got: "504 proxy", seconds: 2.25,
		},
		"a shorter setting": {provider: "trace_timeout: 2s, ", request: trace, main: slowSuccess, tried: "main", got: "200 main", seconds: 20},
	}, asRPC, nil)))
}

func TestPeriodEndsDuringTheConnect(t *testing.T) {
	// The request is paid in the last second of an hour, and another one takes the next hour's only unit.
	lastSecond := inOrder(elapse(time.Hour-2*time.Second), connectTakes(2*time.Second))
	overtaken := atSecond(1.5, connectTakes(0), func(b *failoverBench) { b.finish("GET /other", asShop) })
	playSituations(t, map[string]situation{
		"an account's period": {
			accounts: "main:hour", document: shopOnly, fields: []string{asShop}, before: lastSecond, meanwhile: overtaken, tried: "main",
			got: "429 proxy", seconds: 2,
		},
		"a caller's budget": {
			accounts: "none", document: twoCallers(budgetOf("limit: 1, per: hour"), ""), fields: []string{asShop}, before: lastSecond, meanwhile: overtaken,
			tried: "main", got: "429 proxy", seconds: 2,
		},
	})
}

func TestOddRequestsReachTheirEnd(t *testing.T) {
	body := strings.Repeat("x", 60<<10)
	playSituations(t, map[string]situation{
		"a body that is buffered but large": {
			request: "PUT /x " + body, main: inTurn(isDown), tried: "main spare", got: "200 spare",
			spare: inTurn(func(r *mockRequest) {
				if r.body == body {
					succeeds(r)
				}
			}),
		},
		"a new filter without a response": {
			provider: asRPC, request: rpcBody("eth_newBlockFilter []"), main: inTurn(hangsUp), tried: "main", got: "502 proxy",
		},
		"a caller with no max_wait of its own waits for per_ip": {
			document: shopOnly + "rate_limit: {per_ip: {rate: 1, burst: 1, max_wait: 5s}}", before: func(b *failoverBench) { b.finish("GET /first", asShop) },
			fields: []string{asShop}, tried: "main", got: "200 main", seconds: 1,
		},
		"a result that arrives slowly is cached": {
			provider: asRPC, request: rpcBody(balanceAt(5)), main: inTurn(inChunks(200, jsonType, time.Second, firstHalf, secondHalf)),
			tried: "main", got: "200 main", seconds: 1, then: nextRequest(rpcBody(balanceAt(5)), "", "200 main", 0),
		},
		"a load test gets the time of admission": {
			before: func(b *failoverBench) { b.proxy.AdmittedAt = true }, tried: "main", got: "200 946684801000000000",
			main: inTurn(func(r *mockRequest) { resultIs(r.Header.Get("X-Proxy-Admitted-At"))(r) }),
		},
	})
}

func TestProviderRefusesAnUploadEarly(t *testing.T) {
	upload, unread := "POST /x "+strings.Repeat("x", 900<<10), []string{"X-Unread: yes"}
	smallBuffer := func(b *failoverBench) { b.host.machine.Link(b.host.machine).Buffer(16 << 10) }
	all := with(map[string]situation{
		"with a response":  {main: inTurn(plainStatus(413)), got: "413 main: page"},
		"without one":      {main: inTurn(hangsUp), got: "502 proxy"},
		"and stops taking": {provider: "timeout: {send: 2s}, ", main: inTurn(slowly(20, hangsUp)), got: "504 proxy", seconds: 2.5},
		"within the total": {provider: "timeout: {total: 2s}, ", main: inTurn(slowly(20, hangsUp)), got: "504 proxy", seconds: 2},
	}, "", smallBuffer)
	for name, s := range all {
		s.accounts, s.request, s.fields, s.tried = "main:bare", upload, unread, "main"
		all[name] = s
	}
	playSituations(t, all)
}

// pausingReader waits before it ends.
type pausingReader time.Duration

func (r pausingReader) Read([]byte) (int, error) {
	time.Sleep(time.Duration(r)) // virtual
	return 0, io.EOF
}

func TestCallerIsSlowToUpload(t *testing.T) {
	half := strings.Repeat("x", 100<<10)
	inBubble(t, "its time is not the provider's", func(t *testing.T) {
		b := newFailoverBench(t, situation{accounts: "main", provider: "timeout: {total: 2s}, "})
		session := b.session("POST /x " + half + half)
		session.Content = io.MultiReader(strings.NewReader(half), pausingReader(5*time.Second), strings.NewReader(half))
		b.check(t, b.serve(session), "main", "200 main", 5)
	})
	inBubble(t, "calls that break off cost nothing", func(t *testing.T) {
		b := newFailoverBench(t, situation{accounts: "main", provider: asRPC})
		body := rpcBody(`eth_sendRawTransaction ["0x` + strings.Repeat("1", 200<<10) + `"]`)
		session := b.session(body)
		session.Content = io.MultiReader(strings.NewReader(body[:len(body)-9]), iotest.ErrReader(errors.New("reset")))
		b.set("main", func(*mockRequest) {})
		b.check(t, b.serve(session), "main", "400 proxy", 0)
		billed("main", 0)(t, b, nil)
	})
}

func TestOperatorLearnsOfFailures(t *testing.T) {
	inBubble(t, "a breaker opens", func(t *testing.T) {
		b := newFailoverBench(t, situation{})
		var changed []string
		b.proxy.BreakerChanged = func(upstream string, _ breaker.Transition) { changed = append(changed, upstream) }
		mainOutage(b)
		if !slices.Equal(changed, []string{"api"}) {
			t.Errorf("the log names %q", changed)
		}
	})
	inBubble(t, "the node has no descriptor left", func(t *testing.T) {
		b := newFailoverBench(t, situation{accounts: "main"})
		var logged error
		b.proxy.UpstreamFailed = func(_ string, _ outcome.AttemptOutcome, err error, _, _ []byte) { logged = err }
		b.edit("main", func(a *mockAccount) { a.dialError = syscall.EMFILE })
		b.finish("GET /x")
		if !errors.Is(logged, syscall.EMFILE) {
			t.Errorf("the log has %v", logged)
		}
	})
	inBubble(t, "a spare's refusal is counted once", func(t *testing.T) {
		b := newFailoverBench(t, situation{provider: asRPC + mayQueue})
		outOfQuota("main", time.Second)(b)
		b.set("spare", plainStatus(401))
		b.check(t, b.send("GET /x"), "spare main", "200 main", 1)
		if counted := b.snap.Plans[0].Metrics.Stats().Total.Attempts; counted != 2 {
			t.Errorf("%d attempts are counted", counted)
		}
	})
}
