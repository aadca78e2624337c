package proxy

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"apiproxy.internal/dataplane/internal/downstream"
	"apiproxy.internal/shared/explain"
	"apiproxy.internal/shared/quota/lease"
)

// situation is one request, the behaviour of the accounts, and the result for the caller.
type situation struct {
	provider string // further settings; there are no retries unless it has some
	accounts string // names, each with an optional ":plan"; "main spare" by default, or "none"
	document string // further top-level settings
	before   preparation

	main, sibling, spare, third []mockStep // Only sibling shares the upstream of main.

	request   string   // a JSON-RPC body, or a method, a path and an optional body
	fields    []string // of the request
	meanwhile func(*failoverBench, *caller)

	tried   string  // the accounts that have received the request, in order
	got     string  // the status and the sources of the response; see describe
	seconds float64 // until the response has ended
	then    func(*testing.T, *failoverBench, *timedCaller)
}

type preparation = func(*failoverBench)

// failoverPlans are written out only if a situation uses them, because parsing takes most of a test's time.
var failoverPlans = map[string]string{
	"ample":    "windows: {second: {limit: 1M, per: 1s}, day: {limit: 1M, per: day}}, " + failoverSignals,
	"bare":     "windows: {second: {limit: 1M, per: 1s}, day: {limit: 1M, per: day}}",
	"hourly":   "windows: {second: {limit: 1, per: 1h}, day: {limit: 1M, per: day}}, " + failoverSignals,
	"paced":    "windows: {second: {limit: 1, per: 1s}, day: {limit: 1M, per: day}}, " + failoverSignals,
	"small":    "windows: {second: {limit: 2, per: 1s, shape: bucket}, day: {limit: 1M, per: day}}, " + failoverSignals,
	"lenient":  "windows: {second: {limit: 1M, per: 1s}, day: {limit: 1M, per: day}}, charge: {day: {except: [429]}}, " + strings.Replace(failoverSignals, "else: 1s", "else: 100ms", 1),
	"terse":    "windows: {second: {limit: 1M, per: 1s}, day: {limit: 1M, per: day}}, signals: [{status: 429, means: slow_down, else: 1s}, {status: 402, means: not_in_plan}]",
	"unpriced": `windows: {day: {limit: 1M, per: day}}, costs: [{path: "*", unpriced: true, cost: 3}]`,
	"hour":     "windows: {hour: {limit: 1, per: hour}}",
	"strict":   "windows: {second: {limit: 1M, per: 1s}, day: {limit: 1M, per: day}}, charge: {day: {except: [403]}}, " + failoverSignals,
	"metered": `windows: {second: {limit: 1M, per: 1s}, day: {limit: 1M, per: day}},
  quantities: {output: {at: [usage.out], estimate: {else: 1000}}}, costs: [{path: "*", cost_per: {output: 1}}]`,
}

const failoverSignals = `signals: [
  {json: {at: error.message, has: throttled}, means: slow_down, window: second, until: {header: retry-after}, else: 1s},
  {json: {at: error.message, has: spent}, means: spent, window: day},
  {json: {at: error.message, has: upgrade}, means: not_in_plan},
  {json: {at: error.message, has: overloaded}, means: busy},
  {json: {at: error.message, has: invalid key}, means: bad_key},
  {json: {at: error.message, has: failed}, means: failure}]`

// Settings of the provider.
const (
	asRPC     = "protocol: jsonrpc, "
	asEVM     = asRPC + "jsonrpc: {chain: evm, network_by_url: true}, "
	oneRetry  = "retry: {times: 1, delay: 1ms}, "
	mayQueue  = "max_wait: 10s, "
	hedging   = "hedge: {after: 1s}, "
	isolating = "isolate_failures: {first_probe: 2s}, count_500s: per_target, "
)

// Calls for rpcBody.
const (
	getBalance = `eth_getBalance ["0xa","latest"]`
	ethCall    = `eth_call [{"to":"0xa"},"latest"]`
	sendTx     = `eth_sendRawTransaction ["0x1"]`
	otherWrite = `evm_mine []`
)

// rpcBody is one call, or a batch of several.
func rpcBody(calls ...string) string {
	var all []string
	for i, c := range calls {
		all = append(all, call(fmt.Sprint(i+1), c))
	}
	if len(all) == 1 {
		return all[0]
	}
	return batch(all...)
}

func (s *situation) configuration() string {
	settings, plans := s.provider, map[string]bool{}
	if !strings.Contains(settings, "retry:") {
		settings += "retry: {times: 0}, "
	}
	if s.accounts == "none" {
		return "providers: {api: {" + settings + "UP}}\n" + s.document
	}
	upstreams := map[string]string{"spare": `upstream: "http://127.0.0.1:2", `, "third": `upstream: "http://127.0.0.1:3", `}
	var order, accounts, planTexts []string
	for account := range strings.FieldsSeq(cmp.Or(s.accounts, "main spare")) {
		name, plan, _ := strings.Cut(account, ":")
		plan = cmp.Or(plan, "ample")
		order = append(order, name)
		accounts = append(accounts, fmt.Sprintf("%s: {%splan: %s, keys: [{value_env: KEY_%s}]}", name, upstreams[name], plan, strings.ToUpper(name)))
		if !plans[plan] {
			plans[plan] = true
			planTexts = append(planTexts, plan+": {"+failoverPlans[plan]+"}")
		}
	}
	return fmt.Sprintf("providers: {api: {%sUP, auth: {type: header, header: X-Key}, order: [%s], accounts: {%s}}}\nplans: {%s}\n%s",
		settings, strings.Join(order, ", "), strings.Join(accounts, ", "), strings.Join(planTexts, ", "), s.document)
}

// failoverBench is a queueBench in front of mock accounts.
type failoverBench struct {
	queueBench
	host    providerHost
	testEnd <-chan struct{}
	cutOff  chan struct{}

	// Guarded by bench.mu:
	accounts map[string]*mockAccount
	received []*mockRequest // the callers' requests
	checks   []string       // the node's own requests, as "ACCOUNT METHOD"
	dials    int
}

func newFailoverBench(t *testing.T, s situation) *failoverBench {
	t.Helper()
	b := &failoverBench{host: newProviderHost(), testEnd: t.Context().Done(), cutOff: make(chan struct{}), accounts: map[string]*mockAccount{}}
	for _, name := range []string{"main", "sibling", "spare", "third"} {
		b.accounts[name] = &mockAccount{head: 1000, chainID: 1}
	}
	b.open(t, b, b.serveAccounts, s.configuration())
	b.proxy.CutOff, b.proxy.Sockets, b.proxy.Touch = b.cutOff, lease.NewSockets(nil), func() {}
	time.Sleep(time.Second) // virtual; a real clock is never at 0
	return b
}

func playSituations(t *testing.T, all map[string]situation) {
	for name, s := range all {
		inBubble(t, name, func(t *testing.T) {
			b := newFailoverBench(t, s)
			if s.before != nil {
				s.before(b)
			}
			b.forget()
			for name, steps := range map[string][]mockStep{"main": s.main, "sibling": s.sibling, "spare": s.spare, "third": s.third} {
				b.set(name, steps...)
			}
			c := b.send(cmp.Or(s.request, "GET /x"), s.fields...)
			if s.meanwhile != nil {
				s.meanwhile(b, c.caller)
			}
			b.check(t, c, s.tried, s.got, s.seconds)
			if s.then != nil {
				s.then(t, b, c)
			}
			time.Sleep(time.Minute) // virtual; the node's own requests end
		})
	}
}

// check compares a response, and the attempts since the last check.
func (b *failoverBench) check(t *testing.T, c *timedCaller, tried, got string, seconds float64) {
	t.Helper()
	response := c.describe()
	synctest.Wait()
	b.mu.Lock()
	defer b.mu.Unlock()
	var names []string
	for _, r := range b.received {
		names = append(names, r.account)
	}
	b.received = nil
	if off := c.took.Seconds() - seconds; strings.Join(names, " ") != tried || response != got || off < -0.06 || off > 0.06 {
		t.Errorf("tried %v and got %q after %v, want [%s] and %q after %g s", names, response, c.took, tried, got, seconds)
	}
}

// forget drops the record of the requests so far.
func (b *failoverBench) forget() {
	synctest.Wait()
	b.mu.Lock()
	defer b.mu.Unlock()
	b.received, b.checks = nil, nil
}

func (b *failoverBench) edit(account string, change func(*mockAccount)) {
	synctest.Wait()
	b.mu.Lock()
	defer b.mu.Unlock()
	change(b.accounts[account])
}

func (b *failoverBench) set(account string, steps ...mockStep) {
	b.edit(account, func(a *mockAccount) { a.steps = steps })
}

// timedCaller is a caller who notes when the response begins, and can open a WebSocket.
type timedCaller struct {
	*caller
	sentAt time.Time
	began  time.Duration
	socket net.Conn
}

func (c *timedCaller) Reply(h *downstream.Head, body []byte) []byte {
	c.began = time.Since(c.sentAt)
	return c.caller.Reply(h, body)
}

func (c *timedCaller) Stream(h *downstream.Head, length int64, body downstream.Body) {
	c.began = time.Since(c.sentAt)
	c.caller.Stream(h, length, body)
}

func (c *timedCaller) Upgrade(h *downstream.Head, serve func(net.Conn, []byte)) {
	c.Reply(h, nil)
	var nodeSide net.Conn
	c.socket, nodeSide = net.Pipe()
	serve(nodeSide, nil)
}

func questionOf(request string, fields ...string) *explain.Question {
	if request[0] == '{' || request[0] == '[' {
		return &explain.Question{Method: "POST", Target: "/api/", Body: request, Fields: append([]string{jsonType}, fields...)}
	}
	method, rest, _ := strings.Cut(request, " ")
	path, body, _ := strings.Cut(rest, " ")
	return &explain.Question{Method: method, Target: "/api" + path, Body: body, Fields: fields}
}

// send returns when the request is served or waits.
func (b *failoverBench) send(request string, fields ...string) *timedCaller {
	return b.serve(b.session(request, fields...))
}

func (b *failoverBench) session(request string, fields ...string) *downstream.Memory {
	session, err := questionSession(questionOf(request, fields...))
	if err != nil {
		b.t.Fatal(err)
	}
	return session
}

func (b *failoverBench) serve(session *downstream.Memory) *timedCaller {
	c := &timedCaller{caller: &caller{Memory: *session, done: make(chan struct{})}, sentAt: time.Now()}
	b.callers.Go(func() {
		defer close(c.done)
		b.proxy.Serve(c)
		if c.Streamed != nil {
			body, err := io.ReadAll(c.Streamed)
			c.body = string(body)
			_ = c.Streamed.CloseWithError(err)
		}
		c.took = time.Since(c.sentAt)
	})
	synctest.Wait()
	return c
}

// finish sends a request and waits for its response.
func (b *failoverBench) finish(request string, fields ...string) { <-b.send(request, fields...).done }

var (
	fromAccount   = regexp.MustCompile(`^(main|sibling|spare|third): [a-z ]+`)
	degradedField = regexp.MustCompile(`X-Degraded: (\S+)`)
)

// describe is the status and, for each call, its result or error. The proxy's own error is "proxy",
// and any other successful body is "data".
func (c *timedCaller) describe() string {
	<-c.done
	var bodies []json.RawMessage
	if json.Unmarshal([]byte(c.body), &bodies) != nil && c.body != "" {
		bodies = []json.RawMessage{[]byte(c.body)}
	}
	var sources []string
	for _, body := range bodies {
		var one struct {
			Result json.RawMessage
			Error  struct{ Message string }
		}
		_ = json.Unmarshal(body, &one) // An error page is no JSON.
		result := fmt.Sprintf("%.20s", strings.Trim(string(one.Result), `" `))
		other := "proxy"
		if c.status == 200 && one.Error.Message == "" {
			other = "data"
		}
		sources = append(sources, cmp.Or(result, fromAccount.FindString(one.Error.Message), fromAccount.FindString(string(body)), other))
	}
	if reason := degradedField.FindStringSubmatch(c.fields); reason != nil {
		sources = append(sources, "degraded by "+reason[1])
	}
	return strings.TrimSpace(fmt.Sprint(c.status, " ", strings.Join(sources, ", ")))
}
