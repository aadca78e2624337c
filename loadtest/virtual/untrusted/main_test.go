// Package untrusted tests in virtual time that a caller's rules and budget hold for requests that can be
// read in several ways, and that honest callers do not pay for that.
package untrusted

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/cluster"
)

func TestMain(m *testing.M) { e2e.Main(m) }

const key, token = "provider-key-1234", "caller-token-0123456789"

const (
	keyInQuery = "auth: {type: query, param: apikey, value_env: KEY}"
	rpcPlan    = keyInQuery + ", protocol: jsonrpc, plan: p, websocket: {}"
)

// A setup has the settings of the provider and of its one caller, and the cost rules of the plan p.
type setup struct{ provider, caller, costs string }

func allow(rules string) string { return "allow: {api: [" + rules + "]}" }

func deny(rules string) string { return "deny: {api: [" + rules + "]}" }

func budget(units int) string {
	return fmt.Sprintf("budgets: {api: {month: {limit: %d, per: month}}}", units)
}

type bench struct {
	*e2e.Cluster
	t        *testing.T
	provider *provider
}

func start(t *testing.T, s setup) *bench {
	b := &bench{t: t, provider: new(provider)}
	yaml := fmt.Sprintf(`
rate_limit: {}
proxy: {cache_size: 1MiB}
plans: {p: {windows: {month: {limit: 1G, per: month}}, charge: {month: {except: [429, -32601]}}, costs: [%s]}}
providers: {api: {upstream: %q, cache_mode: default, %s}}
callers: {app: {tokens: [{value_env: TOKEN}], %s}}`, s.costs, e2e.NewServer(t, b.provider).URL, s.provider, s.caller)
	b.Cluster = e2e.Start(t, 1, yaml, func(o *cluster.Options) {
		o.Lookup = func(name string) (string, bool) {
			if name == "TOKEN" {
				return token, true
			}
			return key, strings.HasSuffix(name, "KEY") || strings.HasSuffix(name, "_TOKEN")
		}
	})
	return b
}

// A request with the method "WS" opens a socket. Its body has the messages, one on each line, and an
// empty line waits for the responses.
type request struct {
	method, target, body string
	header               []string
}

func req(method, target, body string, header ...string) request {
	return request{method, target, body, header}
}

func get(target string) request { return req("GET", target, "") }

func socket(target string, messages ...string) request {
	return req("WS", target, strings.Join(messages, "\n"))
}

func (r request) String() string {
	return fmt.Sprintf("%s %s %q %.600q", r.method, r.target, r.header, r.body)
}

func call(id, method string, members ...string) string {
	return "{" + strings.Join(append([]string{`"jsonrpc":"2.0"`, `"id":` + id, `"method":"` + method + `"`}, members...), ",") + "}"
}

func batch(calls ...string) string { return "[" + strings.Join(calls, ",") + "]" }

func (b *bench) send(r request) e2e.Answer {
	defer time.Sleep(3 * time.Second) // virtual; no preset's rate interferes
	url := b.URL(0) + "/api" + r.target
	if r.method == "WS" {
		return b.talk("ws"+strings.TrimPrefix(url, "http"), r.body)
	}
	if r.method == unfinished {
		b.sendUnfinished(r)
		return e2e.Answer{}
	}
	response, err := b.Client.Try(r.method, url, r.body, append([]string{"X-Proxy-Token", token}, r.header...)...)
	if err != nil && len(r.body) < 64<<10 { // A refusal can cut an upload.
		b.t.Fatalf("%v: %v", r, err)
	}
	return response
}

// unfinished is in place of the method of a POST whose caller leaves before the last byte.
const unfinished = "UNFINISHED"

func (b *bench) sendUnfinished(r request) {
	host := strings.TrimPrefix(b.URL(0), "http://")
	c, err := b.Client.Host.DialContext(b.t.Context(), "tcp", host)
	if err != nil {
		b.t.Fatal(err)
	}
	defer c.Close()
	fmt.Fprintf(c, "POST /api%s HTTP/1.1\r\nHost: %s\r\nX-Proxy-Token: %s\r\nContent-Length: %d\r\n\r\n%s", r.target, host, token, len(r.body)+1, r.body)
	time.Sleep(time.Second) // virtual
}

func (b *bench) talk(url, messages string) e2e.Answer {
	dialer := websocket.Dialer{NetDialContext: b.Client.Host.DialContext}
	c, response, err := dialer.Dial(url, map[string][]string{"X-Proxy-Token": {token}})
	if response == nil {
		b.t.Fatal(err)
	}
	if err == nil {
		defer c.Close()
		for message := range strings.SplitSeq(messages+"\n", "\n") {
			if message == "" {
				time.Sleep(time.Second) // virtual
			} else {
				c.WriteMessage(websocket.TextMessage, []byte(message)) // A spent budget closes the socket.
			}
		}
	}
	return e2e.Answer{Status: response.StatusCode}
}
