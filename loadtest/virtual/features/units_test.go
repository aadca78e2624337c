// These tests check that budgets and end users pay one price in one unit, whichever account serves and however often.

package features

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/loadtest/internal/clustertest"
)

func onOneAndThreeNodes(t *testing.T, handler http.HandlerFunc, yaml string, test func(t *testing.T, b *clustertest.Bench)) {
	t.Helper()
	for _, nodes := range []int{1, 3} {
		e2e.RunVirtual(t, fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			b := clustertest.Start(t, nodes, strings.ReplaceAll(yaml, "UPSTREAM", e2e.NewServer(t, handler).URL), func(o *cluster.Options) {
				o.Lookup = func(name string) (string, bool) { return "value-of-" + name, true }
			})
			time.Sleep(2 * time.Second) // virtual
			test(t, b)
		})
	}
}

// postInTurn sends requests of one user to each node in turn, slowly enough for all to know the user's balance.
func postInTurn(t *testing.T, b *clustertest.Bench, requests int, path, body string) (served int) {
	t.Helper()
	for i := range requests {
		a, err := b.Try("POST", b.URL(i%len(b.Nodes))+path, body, "X-Forwarded-User", "ann", "Content-Type", "application/json")
		if err != nil {
			t.Fatal(err)
		}
		served += strings.Count(a.Body, `"result"`)
		time.Sleep(time.Second / 2) // virtual
	}
	return served
}

func results(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	w.Header().Set("Content-Type", "application/json")
	_, _ = io.WriteString(w, strings.ReplaceAll(string(body), `"method":"eth_call"`, `"result":"0x1"`))
}

func TestUserPaysInOneUnitAtASpare(t *testing.T) {
	for _, cost := range []int{1, 200} {
		yaml := fmt.Sprintf(`
rate_limit: {}
plans:
  own: {unit: CU, windows: {day: {limit: 1M, per: day}}, costs: [{rpc: eth_call, cost: 26}]}
  other: {unit: credits, windows: {day: {limit: 1M, per: day}}, costs: [{rpc: eth_call, cost: %d}]}
providers:
  api: {upstream: UPSTREAM, protocol: jsonrpc, cache_mode: "off", per_user: {rate: 1/h, burst: 260}, accounts: {a: {plan: own}, b: {plan: other}}}
`, cost)
		onOneAndThreeNodes(t, results, yaml, func(t *testing.T, b *clustertest.Bench) {
			b.API("POST", "/api/v1/accounts/api/a/pause?wait=5s", "{}")
			if served := postInTurn(t, b, 20, "/api", `{"jsonrpc":"2.0","id":1,"method":"eth_call"}`); served < 10 || served >= 10+len(b.Nodes) {
				t.Errorf("at %d credits, %d calls were served of an allowance of 10", cost, served)
			}
		})
	}
}

func TestBatchBeyondTheUsersAllowance(t *testing.T) {
	const yaml = `
rate_limit: {}
providers: {api: {upstream: UPSTREAM, preset: alchemy-payg, cache_mode: "off", per_user: {rate: 1/h, burst: 780}}}
`
	var calls []string
	for id := range 400 {
		calls = append(calls, fmt.Sprintf(`{"jsonrpc":"2.0","id":%d,"method":"eth_call"}`, id))
	}
	onOneAndThreeNodes(t, results, yaml, func(t *testing.T, b *clustertest.Bench) {
		if served := postInTurn(t, b, 1, "/api", "["+strings.Join(calls, ",")+"]"); served != 30 {
			t.Errorf("%d calls were served of an allowance of 30", served)
		}
	})
}

func TestOutageCostsAUserOneAttemptForEachRequest(t *testing.T) {
	const yaml = `
rate_limit: {}
providers: {api: {upstream: UPSTREAM, cache_mode: "off", retry: {times: 2, delay: 1ms}, per_user: {rate: 1/h, burst: 5}}}
circuit_breaker: {failure_threshold: 100}
`
	failsOnRequest := func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/down" {
			w.WriteHeader(http.StatusBadGateway)
		}
	}
	onOneAndThreeNodes(t, failsOnRequest, yaml, func(t *testing.T, b *clustertest.Bench) {
		for i, want := range []int{502, 502, 200, 200, 200, 429} {
			path := map[bool]string{true: "/api/down", false: "/api/up"}[want == 502]
			if a, _ := b.Try("GET", b.URL(0)+path, "", "X-Forwarded-User", "ann"); a.Status != want {
				t.Errorf("request %d got %d, want %d", i, a.Status, want)
			}
		}
	})
}

func TestBudgetPaysTheTokensOfAStreamAtASpare(t *testing.T) {
	const yaml = `
rate_limit: {}
plans: {other: {unit: requests, windows: {day: {limit: 1M, per: day}}}}
providers: {api: {upstream: UPSTREAM, preset: openai, accounts: {a: {keys: [{value_env: A}]}, b: {plan: other, keys: [{value_env: B}]}}}}
callers: {job: {addresses: [127.0.0.0/8], budgets: {api: {month: {limit: 20k, per: month}}}}}
`
	stream := func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		w.Header().Set("Content-Type", "text/event-stream")
		_, _ = io.WriteString(w, `data: {"choices":[{"delta":{"content":"result"}}]}`+"\n\n")
		_ = http.NewResponseController(w).Flush()
		_, _ = io.WriteString(w, `data: {"choices":[],"usage":{"prompt_tokens":20,"completion_tokens":2000,"total_tokens":2020}}`+"\n\ndata: [DONE]\n\n")
	}
	onOneAndThreeNodes(t, stream, yaml, func(t *testing.T, b *clustertest.Bench) {
		b.API("POST", "/api/v1/accounts/api/a/pause?wait=5s", "{}")
		const chat = `{"model":"m","messages":[],"stream":true,"stream_options":{"include_usage":true}}`
		if served := postInTurn(t, b, 20, "/api/v1/chat/completions", chat); served != 10 {
			t.Errorf("%d streams of 2,020 tokens were served of a budget of 20,000", served)
		}
	})
}
