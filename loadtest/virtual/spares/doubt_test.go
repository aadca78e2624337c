package spares

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider"
)

// withoutChain is a provider whose upstreams' heads are not compared.
const withoutChain = "preset: alchemy, plan: alchemy-payg, jsonrpc: {chain: none, network_by_url: false}"

// The scorecard's table "covers" has the outages that a second opinion hides. These tests mostly have what it must not do.

var doubtful = failure{status: 200, code: -32603, message: "Internal error"}

// replaceWith lets a handler respond to all requests, and returns their count. Call it before the first one.
func (u *upstream) replaceWith(h http.Handler) *atomic.Int64 {
	var count atomic.Int64
	u.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		count.Add(1)
		h.ServeHTTP(w, r)
	})
	return &count
}

func fixed(status int, mediaType, body string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", mediaType)
		w.Header().Set("Location", "/elsewhere")
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
	})
}

func (b *bench) wantInternalErrors(responses ...response) {
	b.t.Helper()
	for i, r := range responses {
		if !strings.Contains(r.Body, "-32603") {
			b.t.Fatalf("request %d: got %v, want the first upstream's error", i, r)
		}
	}
}

func TestSecondOpinionServesOnlyResultsWithoutHiddenGaps(t *testing.T) {
	for name, c := range map[string]struct {
		method, read string
		isServed     bool
	}{
		"a number":                {getBalance, about(getBalance, 0), true},
		"a receipt":               {getReceipt, about(getReceipt, 0), true},
		"a block":                 {getBlock, rpc(getBlock, `"0x384",false`), true},
		"a batch":                 {getBalance, batch(about(getBalance, 0), about(getReceipt, 0)), true},
		"logs":                    {getLogs, logsUpTo(900, 2, 0), false},
		"an object with no block": {tokenBalances, about(tokenBalances, 0), false},
		"a batch with logs":       {getLogs, batch(about(getBalance, 0), logsUpTo(900, 2, 0)), false},
	} {
		onOneAndThree(t, name, func(t *testing.T, b *bench) {
			b.start(alchemyPaid)
			b.head()
			b.first.failIf(doubtful, func(c call) bool { return !c.asksForHead() }) // Otherwise the spare takes over.
			responses := every(3*sec, 15, func(int) response { return b.post(c.read) })
			if c.isServed {
				b.wantServed(responses...)
				return
			}
			b.wantInternalErrors(responses...)
			if paid := len(b.spare.received(c.method)); paid > b.nodes {
				t.Errorf("the spare got %d calls in vain, want at most one from each node", paid)
			}
		})
	}
}

// Neither the cache nor the spare's plan reads the response to this method.
func TestChunkedSecondOpinionIsRead(t *testing.T) {
	for _, result := range []string{`"0x5208"`, "null"} {
		run(t, result, 1, func(_ *testing.T, b *bench) {
			b.first.fail(doubtful, "eth_estimateGas")
			usual := b.spare.Handler
			b.spare.replaceWith(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if body, _ := io.ReadAll(r.Body); !strings.Contains(string(body), "eth_estimateGas") {
					r.Body = io.NopCloser(strings.NewReader(string(body)))
					usual.ServeHTTP(w, r)
					return
				}
				w.Header().Set("Content-Type", "application/json")
				_, _ = io.WriteString(w, `{"jsonrpc":"2.0","id":1,`)
				_ = http.NewResponseController(w).Flush()
				pause(latency)
				_, _ = io.WriteString(w, `"result":`+result+"}")
			}))
			b.start("protocol: jsonrpc, plan: daily, auth: {type: bearer}")
			if r := b.post(rpc("eth_estimateGas", `{"to":"0x1"}`)); result == "null" {
				b.wantInternalErrors(r)
			} else {
				b.wantServed(r)
			}
		})
	}
}

func TestSecondOpinionNeverMisleads(t *testing.T) {
	for name, read := range map[string]func(b *bench, head int64) string{
		"a balance": func(*bench, int64) string { return about(getBalance, 0) },
		"logs":      func(_ *bench, head int64) string { return logsUpTo(head, 5, 0) },
		"a block":   func(_ *bench, head int64) string { return rpc(getBlock, fmt.Sprintf(`"%#x",false`, head)) },
	} {
		onOneAndThree(t, "a lagging spare, and "+name, func(_ *testing.T, b *bench) {
			b.spare.lag = 3
			b.start(alchemyPaid)
			head := b.head()
			pause(sec)
			b.first.fail(doubtful, getBalance, getLogs, getBlock)
			responses := every(sec, 3, func(int) response { return b.post(read(b, head)) })
			b.wantInternalErrors(responses...)
			b.wantWithin(sec, responses...)
		})
	}
	run(t, "a provider without a chain", 1, func(_ *testing.T, b *bench) {
		b.spare.lag = 3
		b.start(withoutChain)
		head := b.head()
		b.first.fail(doubtful)
		b.wantInternalErrors(b.post(logsUpTo(head, 5, 0)), b.post(rpc("eth_getTransactionCount", `"0x00000000000000000000000000000000000000aa","latest"`)))
		pause(3 * sec)
		b.post(rpc(blockNumber, "")) // It shows the lag.
		b.wantInternalErrors(b.post(about(getBalance, 0)))
	})
	for name, spare := range map[string]http.Handler{
		"null":       fixed(200, "application/json", `{"jsonrpc":"2.0","id":1,"result":null}`),
		"nothing":    fixed(200, "application/json", ""),
		"404":        fixed(404, "application/json", `{}`),
		"400":        fixed(400, "application/json", `{"jsonrpc":"2.0","id":1,"error":{"code":-32602,"message":"invalid params"}}`),
		"a redirect": fixed(302, "text/plain", ""),
		"a page":     fakeprovider.MaintenancePage,
		"a 403 page": fakeprovider.BlockPage,
	} {
		run(t, "the spare responds with "+name, 1, func(_ *testing.T, b *bench) {
			b.first.fail(doubtful)
			b.spare.replaceWith(spare)
			b.start(withoutChain)
			b.wantInternalErrors(every(sec, 8, b.waiting(patient).balance)...)
		})
		run(t, "the spare of a REST route responds with "+name, 1, func(t *testing.T, b *bench) {
			b.first.replaceWith(fixed(500, "application/json", `{}`))
			b.spare.replaceWith(spare)
			b.start("preset: coingecko-pro")
			isResult := name == "null" || name == "nothing" // Both can be a document.
			if r := b.send("/api/api/v3/coins/x", ""); (r.Status != 500) != isResult {
				t.Errorf("got %v", r)
			}
		})
	}
	run(t, "a silent spare", 1, func(_ *testing.T, b *bench) {
		b.first.fail(doubtful, getBalance)
		b.spare.delays = map[string]time.Duration{getBalance: forever}
		b.start(alchemyPaid)
		responses := every(sec, 20, b.waiting(patient).balance)
		b.wantInternalErrors(responses...)
		b.wantWithin(8*sec, responses...)
	})
}

func TestSecondOpinionSendsNoWrite(t *testing.T) {
	for _, outage := range []fakeprovider.Outage{fakeprovider.InternalError, fakeprovider.BlockPage} {
		onOneAndThree(t, string(outage), func(t *testing.T, b *bench) {
			b.first.replaceWith(outage)
			b.start(alchemyPaid)
			responses := append([]response{b.post(batch(about(getBalance, 0), about(sendRaw, 99)))}, every(sec, 10, b.waiting(patient).transaction)...)
			failed := len(unserved(responses)) // The others came after the spare had taken over.
			if sent := len(b.spare.received(sendRaw)); failed == 0 || sent != len(responses)-failed {
				t.Errorf("%d of %d transactions failed at the first upstream, and the spare got %d", failed, len(responses), sent)
			}
		})
	}
}

func TestErrorOfOneRequestStaysItsOwn(t *testing.T) {
	run(t, "a revert with -32603 is a result", 1, func(t *testing.T, b *bench) {
		b.first.fail(failure{status: 200, code: -32603, message: "VM Exception while processing transaction: reverted with reason string 'no'"}, "eth_call")
		b.start(alchemyPaid)
		b.wantInternalErrors(b.post(rpc("eth_call", `{"to":"0x1"},"latest"`)))
		if sent := len(b.spare.received("eth_call")); sent > 0 {
			t.Errorf("the spare got %d calls", sent)
		}
	})
	run(t, "a polled call that fails at both", 1, func(t *testing.T, b *bench) {
		for _, u := range []*upstream{b.first, b.spare} {
			u.fail(failure{status: 500, code: -32603, message: "Internal error"}, "eth_call")
		}
		b.start(alchemyPaid)
		together(func() {
			every(sec/4, 60, func(int) response { return b.post(rpc("eth_call", `{"to":"0x1"},"latest"`)) })
		},
			func() { b.wantServed(every(sec, 15, b.waiting(sec).balance)...) })
		if polls, others := len(b.spare.received("eth_call")), len(b.spare.received(getBalance)); polls > 2 || others > 0 {
			t.Errorf("the spare got %d of the polls, and %d other calls", polls, others)
		}
	})
	for mediaType, body := range map[string]string{"image/svg+xml": "<svg/>", "text/csv": "a,b", "text/html": `{"mislabelled":true}`} {
		run(t, "a response of type "+mediaType, 1, func(t *testing.T, b *bench) {
			sent := b.first.replaceWith(fixed(200, mediaType, body))
			b.start("preset: coingecko-pro")
			for range 2 {
				if r := b.send("/api/api/v3/coins/x", ""); r.Body != body || sent.Load() != 1 {
					t.Errorf("got %v after %d requests", r, sent.Load())
				}
			}
		})
	}
}

func TestOperatorSeesDoubtfulErrors(t *testing.T) {
	for _, outage := range []fakeprovider.Outage{fakeprovider.InternalError, fakeprovider.BlockPage} {
		onOneAndThree(t, string(outage), func(t *testing.T, b *bench) {
			b.first.replaceWith(outage)
			b.start(alchemyPaid)
			b.wantServed(every(sec/4, 60, b.waiting(patient).balance)...)
			if kinds := b.problemKinds(); !slices.Contains(kinds, "upstream_replaced") {
				t.Errorf("the status lists %q", kinds)
			}
			series := e2e.Series(t, b.Client.Get(b.URL(0)+"/metrics").Body)
			const attempts = `api_proxy_upstream_attempts_total{provider="api",outcome="%s"}`
			if series[fmt.Sprintf(attempts, "doubtful_error")] == 0 || series[fmt.Sprintf(attempts, "status_5xx")] > 0 {
				t.Errorf("the attempts are not counted as doubtful")
			}
		})
	}
}

func TestAlchemysRefusalsInPlainText(t *testing.T) {
	for text, code := range map[string]int{
		"Must be authenticated!": 401, "App is inactive. Please create a new app": 403, "Unspecified origin not on whitelist.": 403,
		"BASE_MAINNET is not enabled for this app.": 403, "Monthly capacity limit exceeded.": 403,
		"Your free app has exceeded its limit of 300 token_price requests per 1 hours.": 429,
	} {
		run(t, text, 1, func(_ *testing.T, b *bench) {
			b.first.replaceWith(fixed(code, "application/json", text))
			b.start(alchemyFree)
			b.wantServed(every(sec, 5, func(i int) response { return b.send(fmt.Sprint("/api/nft/v3/getNFTsForOwner?owner=", i), "") })...)
		})
	}
}

func TestAlchemysTimeoutIsRetried(t *testing.T) {
	run(t, "", 1, func(_ *testing.T, b *bench) {
		b.first.failOnce(failure{status: 200, code: -32000, message: "Request timed out. Client should retry."}, getBalance)
		b.startAlone(alchemyPaid)
		b.wantServed(b.post(about(getBalance, 0)))
	})
}

func TestStaleIfError(t *testing.T) {
	const settings = alchemyPaid + ", stale_if_error: 1h"
	for _, c := range []struct {
		name, path, body string
		after            time.Duration
		isCovered        bool
	}{
		{"a document", "/api/nft/v3/getNFTsForOwner?owner=1", "", 59 * time.Minute, true},
		{"a document, too late", "/api/nft/v3/getNFTsForOwner?owner=1", "", 62 * time.Minute, false},
		{"a route with a lifetime of 1 s", "/api/v1/accounts/0x1", "", 5 * time.Minute, false},
		{"a JSON-RPC result", "/api", about(getBalance, 0), 5 * time.Minute, false},
	} {
		run(t, c.name, 1, func(t *testing.T, b *bench) {
			b.startAlone(settings)
			b.wantServed(b.send(c.path, c.body))
			b.first.fail(unavailable)
			pause(c.after)
			if r := b.send(c.path, c.body); r.isServed() != c.isCovered {
				t.Errorf("got %v", r)
			}
		})
	}
}

func TestSignOfLifeIsNoResult(t *testing.T) {
	for _, firstStatus := range []int{500, 503} {
		for name, body := range map[string]string{"nothing": "", "OK": "OK", "an error": `{"jsonrpc":"2.0","id":null,"error":{"code":-32700,"message":"Parse error"}}`} {
			run(t, fmt.Sprint(name, " after ", firstStatus), 1, func(t *testing.T, b *bench) {
				b.first.replaceWith(fixed(firstStatus, "application/json", `{}`))
				b.spare.replaceWith(fixed(200, "application/json", body))
				b.start(alchemyFree)
				for _, r := range every(sec, 20, func(int) response { return b.send("/api/nft/v3/getNFTsForOwner?owner=1", "") }) {
					if r.Status < 400 {
						t.Fatalf("got %v", r)
					}
				}
			})
		}
	}
}

// The spare's list could not be used, and an indexer's ranges would spend the quota that other reads need.
func TestLogsGetNoSecondOpinion(t *testing.T) {
	tooMany := failure{status: 200, code: -32603, message: "query returned more than 10000 results"}
	for _, settings := range []string{alchemyPaid, withoutChain} {
		for name, prepare := range map[string]func(spare *upstream){
			"serves":  func(*upstream) {},
			"refuses": func(spare *upstream) { spare.fail(tooMany, getLogs) },
			"is slow": func(spare *upstream) { spare.delays = map[string]time.Duration{getLogs: 12 * sec} },
		} {
			run(t, settings+", the spare "+name, 1, func(t *testing.T, b *bench) {
				b.first.fail(tooMany, getLogs)
				prepare(b.spare)
				b.start(settings)
				b.head()
				responses := every(6*sec, 8, b.waiting(patient).logs)
				b.wantInternalErrors(responses...)
				b.wantWithin(sec, responses...)
				if sent := len(b.spare.received(getLogs)); sent > 0 {
					t.Errorf("the spare got %d calls", sent)
				}
			})
		}
	}
}

func TestSlowUpstreamAfterOneHang(t *testing.T) {
	run(t, "", 1, func(t *testing.T, b *bench) {
		takes := b.first.takes(forever)
		b.start(zerion)
		b.waiting(10 * sec).portfolio(100)
		pause(25 * sec)
		takes(1500 * ms)
		b.wantServed(every(10*sec, 20, b.waiting(10*sec).portfolio)...)
		if sent := len(b.spare.received()); sent > 0 {
			t.Errorf("%d reads were paid at the spare too", sent)
		}
	})
}

func TestEqualRequestsGetAllOfAPendingResponse(t *testing.T) {
	for _, c := range []struct {
		status      int
		name, value string
		paid        int64
	}{
		{202, "X-Job", "7", 1}, {503, "X-Job", "7", 1}, {202, "Location", "/job/7", 6}, {503, "Location", "/job/7", 6}, {503, "Cache-Control", "no-store", 6},
	} {
		run(t, fmt.Sprint(c.status, " with ", c.name), 1, func(t *testing.T, b *bench) {
			paid := b.first.replaceWith(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				pause(300 * ms)
				w.Header().Set("Retry-After", "5")
				w.Header().Set(c.name, c.value)
				w.WriteHeader(c.status)
				_, _ = io.WriteString(w, `{"state":"preparing"}`)
			}))
			b.startAlone("preset: zerion")
			for _, r := range atOnce(6, func(int) response { return b.waiting(patient).portfolio(0) }) {
				if r.Status != c.status || !strings.HasSuffix(r.Header.Get(c.name), c.value) || !strings.Contains(r.Body, "preparing") {
					t.Errorf("got %v with %v", r, r.Header)
				}
			}
			if paid.Load() != c.paid {
				t.Errorf("%d were paid, want %d", paid.Load(), c.paid)
			}
		})
	}
}

func TestSparesDocumentNeedNotBeJSON(t *testing.T) {
	run(t, "", 1, func(_ *testing.T, b *bench) {
		b.first.replaceWith(fixed(503, "application/json", `{}`))
		b.spare.replaceWith(fixed(200, "text/csv", "block,gas\n1000,21000\n"))
		b.start(alchemyFree)
		b.wantServed(b.send("/api/data/v1/export", ""))
	})
}

func TestSpareOfAChainGivesNoOpinionOnREST(t *testing.T) {
	for _, first := range []http.Handler{fixed(500, "application/json", `{}`), fakeprovider.BlockPage} {
		for _, body := range []string{`{"status":"ok"}`, "this node serves JSON-RPC"} {
			run(t, body, 1, func(t *testing.T, b *bench) {
				b.first.replaceWith(first)
				b.spare.replaceWith(fixed(200, "application/json", body))
				b.start(alchemyPaid)
				if r := b.send("/api/nft/v3/getNFTsForOwner?owner=1", ""); r.Status < 400 {
					t.Errorf("got %v", r)
				}
			})
		}
	}
}

func TestUpstreamThatTakesNoHashesCostsNothingAtTheSpare(t *testing.T) {
	run(t, "", 1, func(t *testing.T, b *bench) {
		var refused atomic.Int64
		b.first.failIf(doubtful, func(c call) bool {
			hasHash := len(c.Params) == 2 && strings.Contains(string(c.Params[1]), "blockHash")
			if hasHash {
				refused.Add(1)
			}
			return hasHash
		})
		b.start(alchemyPaid)
		b.wantServed(every(sec/2, 60, func(i int) response { return b.post(about(getBalance, i%3)) })...)
		if sent := len(b.spare.received(getBalance)); sent > 0 || refused.Load() == 0 {
			t.Errorf("the spare got %d calls, and the first upstream %d hashes", sent, refused.Load())
		}
	})
}

func TestCallWithAHashIsCoveredWhenItIsSentAgain(t *testing.T) {
	onOneAndThree(t, "", func(_ *testing.T, b *bench) {
		b.start(alchemyPaid)
		read := func(i int) response { return b.post(about(getBalance, i)) }
		every(sec, 15, func(i int) response { return read(i % 3) })
		b.first.fail(doubtful, getBalance)
		for range 4 {
			pause(6 * sec)
			b.wantServed(withWorkers(10, 10, read)...)
		}
	})
}

func TestOneSlowCallDoesNotEndSecondOpinions(t *testing.T) {
	run(t, "", 1, func(_ *testing.T, b *bench) {
		b.first.fail(doubtful, getBalance)
		var wasSlow atomic.Bool
		b.spare.holds = func(c call) time.Duration {
			if c.Method == getBalance && !wasSlow.Swap(true) {
				return 6 * sec
			}
			return 0
		}
		b.start(alchemyPaid)
		b.head()
		b.wantServed(every(sec, 10, b.waiting(patient).balance)[1:]...)
	})
}

func TestCallerThatCancelsDoesNotEndSecondOpinions(t *testing.T) {
	run(t, "", 1, func(_ *testing.T, b *bench) {
		b.first.fail(doubtful, getBalance)
		b.spare.delays = map[string]time.Duration{getBalance: 500 * ms}
		b.start(alchemyPaid)
		b.head()
		b.post(about(getBalance, 100))
		b.waiting(200 * ms).balance(101)
		pause(sec)
		b.wantServed(every(sec, 5, b.waiting(patient).balance)...)
	})
}
