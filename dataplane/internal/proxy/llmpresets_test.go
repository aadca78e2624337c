package proxy

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/shared/config"
)

// serveRequests replies to each request of a connection after it has read the body.
func serveRequests(respond func(*http.Request) string) func(net.Conn) {
	return func(c net.Conn) {
		for reader := bufio.NewReader(c); ; {
			r, err := http.ReadRequest(reader)
			if err != nil {
				return
			}
			_, _ = io.Copy(io.Discard, r.Body)
			_, _ = io.WriteString(c, respond(r))
		}
	}
}

func TestEachRouteGetsTheKeyInItsForm(t *testing.T) {
	echo := serveRequests(func(r *http.Request) string {
		own := r.Header.Get("X-Goog-Api-Key") + r.Header.Get("X-Api-Key")
		return reply("200 OK", fmt.Sprint(own == "secret-a", r.Header.Get("Authorization") == "Bearer secret-a"))
	})
	for preset, paths := range map[string]map[string]string{
		"gemini":    {"/v1beta/openai/chat/completions": "false true", "/v1beta/openaix": "true false", "/v1beta/models/m:generateContent": "true false"},
		"anthropic": {"/v1/chat/completions": "false true", "/v1/messages": "true false"},
	} {
		b := newBench(t, echo, withPreset(t, preset+", auth: {value_env: KEY_A}"))
		for path, want := range paths {
			_, got := b.post(postTo(path, "{}"))
			if got != want {
				t.Errorf("%s %s: the key is in its own header, and a Bearer token: %s, want %s", preset, path, got, want)
			}
		}
	}
}

// In a script a step is a paid request that the provider serves ("paid") or refuses for want of money
// ("broke"), a free request, or a duration. The result has the status and the account of each request.
func TestFreeRequestsOnASpentAccount(t *testing.T) {
	const (
		one = "a: {plan: openai, keys: [{value_env: KEY_A}]}"
		two = one + ", b: {plan: openai, keys: [{value_env: KEY_B}]}"
	)
	for _, c := range []struct {
		accounts     string
		month        config.Units
		script, want string
	}{
		{one, 100, "paid paid models cancel count", "200a 429 200a 200a 200a"},
		{one, 1e6, "broke models paid 6s cancel paid paid", "429a 200a 429 200a 200a 200a"}, // The trial is left to a paid request.
		{one, 1e6, "broke 6s count broke paid", "429a 200a 429a 429"},                       // A free request does not reopen.
		{two, 100, "models paid models paid models", "200a 200a 200b 200b 200a"},
	} {
		var account atomic.Value
		b := newProxyOn(t, loopbackNetwork{}, serveRequests(func(r *http.Request) string {
			account.Store(strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer secret-"))
			if r.URL.RawQuery == "broke" {
				return reply("429 Too Many Requests", `{"error":{"code":"insufficient_quota"}}`)
			}
			return reply("200 OK", `{"usage":{"prompt_tokens":100}}`)
		}), func(doc *config.Document) {
			withPreset(t, "openai, max_wait: 0s, accounts: {"+c.accounts+"}")(doc)
			plan := *doc.Plans["openai"]
			plan.Windows = map[string]config.PlanWindow{"month": {Limit: c.month * config.Unit, Per: plan.Windows["month"].Per}}
			doc.Plans["openai"] = &plan
		})
		skip := b.skipping()
		b.listen()
		requests := map[string]string{
			"paid": postTo("/embeddings", "{}"), "broke": postTo("/embeddings?broke", "{}"), "models": "GET /api/models HTTP/1.1\r\nHost: a\r\n\r\n",
			"cancel": postTo("/batches/1/cancel", ""), "count": postTo("/responses/input_tokens", "{}"),
		}
		var got []string
		for step := range strings.FieldsSeq(c.script) {
			d, err := time.ParseDuration(step)
			if err == nil {
				skip(d)
				continue
			}
			account.Store("")
			status, _ := b.post(requests[step])
			b.proxyIdle()
			got = append(got, fmt.Sprintf("%d%s", status, account.Load()))
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: %v, want %s", c.script, got, c.want)
		}
	}
}

func TestFreeRequestsOnASpentBudget(t *testing.T) {
	const free = "/v1/models /v1/messages/batches/1/results"
	for preset, posts := range map[string]string{
		"openai":    "/batches/1/cancel /responses/input_tokens",
		"anthropic": "/v1/messages/batches/1/cancel /v1/messages/count_tokens",
		"gemini":    "/v1beta/batches/1:cancel /v1beta/models/m:countTokens",
	} {
		respond := serveRequests(func(*http.Request) string { return reply("200 OK", `{"usage":{"prompt_tokens":100}}`) })
		b := newBench(t, respond, func(doc *config.Document) {
			parsed, _, err := config.Parse(fmt.Appendf(nil, "providers: {api: {preset: %s, upstream: %q, auth: {value_env: KEY_A}}}\n%s",
				preset, doc.Providers["api"].Upstream, twoCallers(budgetOf("limit: 100, per: 8000h"), "")))
			if err != nil {
				t.Fatal(err)
			}
			doc.Plans, doc.Providers, doc.Callers = parsed.Plans, parsed.Providers, parsed.Callers
		})
		expect := func(method, paths string, want int) {
			for path := range strings.FieldsSeq(paths) {
				status, body := b.post(method + " /api" + path + " HTTP/1.1\r\nHost: a\r\nContent-Length: 0\r\n" + asShop + "\r\n\r\n")
				b.proxyIdle()
				if status != want {
					t.Errorf("%s: %s %s: %d %s", preset, method, path, status, body)
				}
			}
		}
		expect("POST", "/unknown", 200)
		expect("POST", "/unknown /chat/completions", 429)
		expect("POST", posts, 200)
		expect("GET", free, 200)
	}
}

// A picture that arrives after the part of the body that the node holds is not reserved as text either.
func TestAPictureFitsASmallBudget(t *testing.T) {
	b := newBench(t, replyOnce(reply("200 OK", `{"text":"a cat on a mat.."}`)), withPlan(t, strings.Replace(tokenPlan, "limit: 1M", "limit: 30k", 1)))
	status, body := b.post(postTo("/chat", `{"max_tokens":100,"p":"`+strings.Repeat("the ", 20_000)+strings.Repeat("QUJD", 100_000)+`"}`))
	line := b.lines(1)[0]
	if used := 30_000 - b.left()[0]; status != 200 || used < 21_000 || used > 21_100 {
		t.Errorf("%d %s: %d are used: %s", status, body, used, line)
	}
}
