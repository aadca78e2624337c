package proxy

import (
	"bufio"
	"compress/flate"
	"compress/gzip"
	"compress/zlib"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"apiproxy.internal/dataplane/internal/outcome"
	"apiproxy.internal/shared/config"
)

const wordyPlan = `{windows: {second: {limit: 10, per: 1s}, month: {limit: 1M, per: month}},
	counters: [
		{window: month, remaining: x-left, reset: x-reset, format: seconds, when: {at: x-resource, is: core}},
		{window: second, limit: x-second-limit, remaining: x-second-left, reset: x-reset, format: seconds}],
	signals: [
		{json: {at: error.message, has: Monthly capacity}, means: spent, else: 1h},
		{status: 429, all: [{json: {at: a, is: 1}}, {json: {at: b, is: 2}}], unless: [{json: {at: c, has: large}}, {header: {at: x-own, is: "1"}}], means: spent, else: 1h}]}`

func packed[W io.WriteCloser](writer func(io.Writer) W, text string) string {
	var out strings.Builder
	w := writer(&out)
	io.WriteString(w, text)
	w.Close()
	return out.String()
}

func rpcError(code int, message string) string {
	return fmt.Sprintf(`{"jsonrpc":"2.0","id":1,"error":{"code":%d,"message":%q}}`, code, message)
}

func TestWhatCountsAsEvidence(t *testing.T) {
	const month = "month"
	spent, get := rpcError(429, "Monthly capacity exceeded"), request("GET /api/x")
	upload := func(field, body string) string {
		return fmt.Sprintf("POST /api/x HTTP/1.1\r\nHost: proxy\r\n%sContent-Length: %d\r\n\r\n%s", field, len(body), body)
	}
	bare := func(w io.Writer) *flate.Writer { f, _ := flate.NewWriter(w, 5); return f }
	for name, row := range map[string]struct{ request, response, closed string }{
		"the provider's words":    {get, says(200, "", spent), month},
		"a revert reason":         {get, says(200, "", rpcError(3, "Monthly capacity exceeded")), ""},
		"one with the usual code": {get, says(200, "", rpcError(-32000, "execution reverted: Monthly capacity exceeded")), ""},
		"a long request":          {upload("", strings.Repeat("x", 100_000)), says(400, "", spent), month},
		"a compressed request":    {upload("Content-Encoding: gzip\r\n", packed(gzip.NewWriter, "{}")), says(400, "", spent), month},
		"a compressed echo":       {upload("Content-Encoding: gzip\r\n", packed(gzip.NewWriter, spent)), says(400, "", spent), ""},
		"deflate":                 {get, says(200, "Content-Encoding: deflate", packed(zlib.NewWriter, spent)), month},
		"bare deflate":            {get, says(200, "Content-Encoding: deflate", packed(bare, spent)), month},
		"all conditions":          {get, says(429, "", `{"a":1,"b":2}`), month},
		"one of them":             {get, says(429, "", `{"a":1,"b":3}`), ""},
		"excluded by the body":    {get, says(429, "", `{"a":1,"b":2,"c":"too large"}`), ""},
		"excluded by a header":    {get, says(429, "X-Own: 1", `{"a":1,"b":2}`), ""},
		"a counter of this quota": {get, says(200, "X-Left: 0\r\nX-Reset: 3600\r\nX-Resource: core", ""), month},
		"a counter of another":    {get, says(200, "X-Left: 0\r\nX-Reset: 3600\r\nX-Resource: search", ""), ""},
		"a lower short limit":     {get, says(200, "X-Second-Limit: 1\r\nX-Second-Left: 0\r\nX-Reset: 60", ""), "second"},
		"the same short limit":    {get, says(200, "X-Second-Limit: 10\r\nX-Second-Left: 0\r\nX-Reset: 60", ""), ""},
	} {
		b := newBench(t, replies(nil, row.response), withPlan(t, wordyPlan))
		_, body := b.do(row.request)
		got, _, _ := strings.Cut(b.closed(), " ")
		if want := row.closed; got != want || (want == "" && !strings.HasSuffix(row.response, body)) {
			t.Errorf("%s: closed %q, want %q; the caller got %s", name, got, want, body)
		}
	}
}

// The upstream sends its second line only when the caller has the first.
func TestSignalsDoNotHoldStreams(t *testing.T) {
	seen := make(chan struct{})
	b := newBench(t, func(c net.Conn) {
		readRequest(bufio.NewReader(c))
		io.WriteString(c, "HTTP/1.1 200 OK\r\nContent-Type: application/x-ndjson\r\nTransfer-Encoding: chunked\r\n\r\n3\r\n{}\n\r\n")
		select {
		case <-seen:
			io.WriteString(c, "3\r\n[]\n\r\n0\r\n\r\n")
		case <-t.Context().Done():
		}
	}, withPlan(t, wordyPlan))
	resp, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Get("http://" + b.addr + "/api/x")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	lines := bufio.NewReader(resp.Body)
	first, _ := lines.ReadString('\n')
	close(seen)
	if rest, err := io.ReadAll(lines); first+string(rest) != "{}\n[]\n" || err != nil {
		t.Errorf("%q, %q, %v", first, rest, err)
	}
}

func TestRequestErrorsOpenNoBreaker(t *testing.T) {
	for response, opens := range map[string]bool{
		says(500, "", rpcError(-5, "No such transaction")):               false,
		says(500, "", `{"id":null,"error":{"code":-32603}}`):             true,
		says(500, "", "oops"):                                            true,
		says(200, "Content-Type: text/html", "<html>"):                   true,
		says(200, "Content-Type: text/html", result("1", "eth_chainId")): false,
		says(503, "X-Preparing: 1", ""):                                  false,
		says(503, "", ""):                                                true,
	} {
		b := newRPCBench(t, func(doc *config.Document) {
			p := doc.Providers["api"]
			p.Signals = []config.Signal{{Status: 503, Means: config.MeansPending, Header: &config.JSONMatch{At: "x-preparing", Is: config.Words{{Text: "1"}}}}}
			doc.Providers["api"], doc.CircuitBreaker.FailureThreshold = p, 1
		})
		b.script.Store(new(func(string) string { return response }))
		_, body := b.do(post(call("1", "eth_chainId")))
		b.proxyIdle()
		if open := b.snap.Plans[0].Breaker.State(b.proxy.Clock()) != outcome.Closed; open != opens || !strings.HasSuffix(response, body) {
			t.Errorf("%q: open %t; the caller got %s", response, open, body)
		}
	}
}

func TestGarbledReadsFailOver(t *testing.T) {
	for _, row := range []struct{ method, response, account string }{
		{"eth_chainId", says(500, "", "oops"), "spare"},
		{"eth_chainId", says(200, "Content-Type: text/html", "<html>"), "spare"},
		{"eth_chainId", says(500, "", rpcError(-5, "unknown")), "main"},
		{"eth_sendRawTransaction", says(500, "", "oops"), "main"},
	} {
		b := newBench(t, replies(nil, row.response), withAccounts(t, `protocol: jsonrpc, plan: large, accounts: {
			main: {keys: [{value_env: KEY_A}]}, spare: {upstream: "http://SPARE", keys: [{value_env: KEY_C}]}}`, replies(nil, okReply)))
		if resp, _ := b.do(post(call("1", row.method))); resp.Header.Get("X-Provider-Account") != row.account {
			t.Errorf("%s, %q: served by %q, want %s", row.method, row.response, resp.Header.Get("X-Provider-Account"), row.account)
		}
	}
}

func TestRefusalsForStockClients(t *testing.T) {
	one := call("1", "eth_chainId")
	for _, row := range []struct{ body, wait, code, retry string }{
		{one, "3600", "-32005", "false"},
		{batch(one), "3600", `"rate_limit"`, "false"},
		{one, "30", `"rate_limit"`, ""},
	} {
		b := newRPCBench(t, withPlan(t, talkingPlan))
		b.script.Store(new(func(string) string {
			return says(429, "Retry-After: "+row.wait, `{"error":{"message":"canary-key-1234 is\ntoo fast"}}`)
		}))
		for range 2 { // the second is refused without asking
			resp, body := b.do(post(row.body))
			var p struct {
				Error struct {
					Code    json.RawMessage
					Message string
				}
			}
			if err := json.Unmarshal([]byte(body), &p); err != nil || string(p.Error.Code) != row.code || resp.Header.Get("X-Should-Retry") != row.retry ||
				!strings.Contains(p.Error.Message, "is too fast") || strings.Contains(body, "canary") {
				t.Errorf("%+v: %v %s", row, resp.Header, body)
			}
		}
	}
}
