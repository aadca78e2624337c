package proxy

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"
)

// mockAccount is the provider's side of one account. Its results and errors begin with its name, so a
// test sees whose response the caller has got.
type mockAccount struct {
	steps        []mockStep // one for each request of a caller; the last one repeats
	head         uint64     // 0 = requests for the head fail
	chainID      uint64
	checkTakes   time.Duration // the latency of eth_chainId and eth_blockNumber
	refusesUntil time.Time     // It throttles requests until then.
	connectTakes time.Duration
	dialError    error
}

func (a *mockAccount) refusal() mockStep {
	return wholeError(429, -32000, "throttled", fmt.Sprint("Retry-After: ", int(time.Until(a.refusesUntil).Seconds())))
}

// mockStep responds to one request.
type mockStep func(*mockRequest)

type mockCall struct {
	ID     json.RawMessage
	Method string
}

// mockRequest is a request that has reached an account.
type mockRequest struct {
	*http.Request
	account string
	head    uint64
	body    string
	calls   []mockCall // nil = it is not JSON-RPC
	conn    net.Conn
	testEnd <-chan struct{}
}

func (r *mockRequest) write(text string) { _, _ = io.WriteString(r.conn, text) }

func (r *mockRequest) sleep(d time.Duration) {
	select {
	case <-time.After(d):
	case <-r.testEnd:
	}
}

func (r *mockRequest) reply(status int, body string, fields ...string) {
	text := reply(fmt.Sprint(status, " Status"), body, fields...)
	if r.Method == "HEAD" {
		text = strings.TrimSuffix(text, body)
	}
	r.write(text)
}

func (r *mockRequest) errorMember(code int, message string) string {
	return fmt.Sprintf(`"error":{"code":%d,"message":"%s: %s"}`, code, r.account, message)
}

// results is the body of a success. member may return an error or another result for a call.
func (r *mockRequest) results(member func(method string) string) string {
	own := `"result":"` + r.account + `"`
	if r.calls == nil {
		return "{" + cmp.Or(member(""), own) + "}"
	}
	var all []string
	for _, c := range r.calls {
		usual := own
		if c.Method == "eth_blockNumber" {
			usual = fmt.Sprintf(`"result":"%#x"`, r.head)
		}
		if c.ID != nil {
			all = append(all, fmt.Sprintf(`{"jsonrpc":"2.0","id":%s,%s}`, c.ID, cmp.Or(member(c.Method), usual)))
		}
	}
	if r.body[0] == '[' {
		return batch(all...)
	}
	return strings.Join(all, "")
}

func (r *mockRequest) success() string { return r.results(func(string) string { return "" }) }

func succeeds(r *mockRequest) { r.reply(200, r.success(), jsonType) }
func hangsUp(r *mockRequest)  { _ = r.conn.Close() }

func inTurn(steps ...mockStep) []mockStep { return steps }

func slowly(seconds float64, step mockStep) mockStep {
	return func(r *mockRequest) {
		r.sleep(time.Duration(seconds * float64(time.Second)))
		step(r)
	}
}

// plainStatus is the error page of a gateway.
func plainStatus(status int, fields ...string) mockStep {
	return func(r *mockRequest) { r.reply(status, r.account+": page", fields...) }
}

// wholeError is one JSON error for the whole request.
func wholeError(status, code int, message string, fields ...string) mockStep {
	return func(r *mockRequest) {
		id := "null"
		if r.calls != nil && r.body[0] != '[' {
			id = string(r.calls[0].ID)
		}
		r.reply(status, `{"jsonrpc":"2.0","id":`+id+`,`+r.errorMember(code, message)+`}`, append(fields, jsonType)...)
	}
}

// errorOfCalls fails the calls whose method contains a word, and serves the others.
func errorOfCalls(status int, word string, code int, message string) mockStep {
	return func(r *mockRequest) {
		r.reply(status, r.results(func(method string) string {
			if strings.Contains(method, word) {
				return r.errorMember(code, message)
			}
			return ""
		}), jsonType)
	}
}

// breaksOff closes the connection in the middle of the body.
func breaksOff(status int) mockStep {
	return func(r *mockRequest) {
		r.write(fmt.Sprintf("HTTP/1.1 %d Status\r\nContent-Length: 9\r\n\r\ncut", status))
		hangsUp(r)
	}
}

// resultIs gives every call this JSON value.
func resultIs(value string) mockStep {
	return func(r *mockRequest) {
		r.reply(200, r.results(func(string) string { return `"result":` + value }), jsonType)
	}
}

// inChunks sends a response of unknown length, with a pause after each piece but the last.
func inChunks(status int, fields string, pause time.Duration, pieces ...string) mockStep {
	return func(r *mockRequest) {
		r.write(fmt.Sprintf("HTTP/1.1 %d Status\r\n%s\r\nTransfer-Encoding: chunked\r\n\r\n", status, fields))
		for i, piece := range pieces {
			if i > 0 {
				r.sleep(pause)
			}
			r.write(fmt.Sprintf("%x\r\n%s\r\n", len(piece), piece))
		}
		r.write("0\r\n\r\n")
	}
}

// These steps match the signals of the plans in failoverPlans.
var (
	isDown       = plainStatus(503)
	isSpent      = wholeError(402, -32000, "spent")
	throttles    = wholeError(429, -32000, "throttled")
	isBeyondPlan = wholeError(400, -32000, "upgrade")
)

func (b *failoverBench) listen() (net.Listener, error) { return b.host.listen() }

func (b *failoverBench) dial(ctx context.Context, network, address string) (net.Conn, error) {
	b.mu.Lock()
	a := *b.accounts[accountAtPort[address[len(address)-1:]]]
	b.dials++
	b.mu.Unlock()
	if a.dialError != nil {
		return nil, &net.OpError{Op: "dial", Err: a.dialError}
	}
	select {
	case <-time.After(a.connectTakes):
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	return b.host.dial(ctx, network, address)
}

var accountAtPort = map[string]string{"1": "main", "2": "spare", "3": "third"}

func (b *failoverBench) serveAccounts(conn net.Conn) {
	for reader := bufio.NewReader(conn); ; {
		request, err := http.ReadRequest(reader)
		if err != nil {
			return
		}
		r := &mockRequest{Request: request, conn: conn, testEnd: b.testEnd}
		r.account = cmp.Or(strings.TrimPrefix(request.Header.Get("X-Key"), "secret-"), "main")
		if request.Header.Get("X-Unread") == "" {
			body, _ := io.ReadAll(request.Body)
			r.body = string(body)
		}
		if strings.Contains(r.body, `"jsonrpc"`) {
			_ = json.Unmarshal([]byte("["+strings.Trim(r.body, "[]")+"]"), &r.calls)
		}
		b.nextStep(r)(r)
		if request.Header.Get("X-Unread") != "" {
			return
		}
	}
}

// nextStep records a request. The node's own checks of chain ids and heads take no step of the script.
func (b *failoverBench) nextStep(r *mockRequest) mockStep {
	b.mu.Lock()
	defer b.mu.Unlock()
	a := b.accounts[r.account]
	r.head = a.head
	if r.isCheck() {
		b.checks = append(b.checks, r.account+" "+r.calls[0].Method)
		switch {
		case r.calls[0].Method == "eth_chainId":
			return slowly(a.checkTakes.Seconds(), resultIs(fmt.Sprintf(`"%#x"`, a.chainID)))
		case time.Now().Before(a.refusesUntil):
			return a.refusal()
		case a.head == 0:
			return plainStatus(404)
		case r.calls[0].Method == "eth_getBlockByNumber":
			return slowly(a.checkTakes.Seconds(), resultIs(newestBlock(a.head, b.tip())))
		}
		return slowly(a.checkTakes.Seconds(), succeeds)
	}
	b.received = append(b.received, r)
	if time.Now().Before(a.refusesUntil) {
		return a.refusal()
	}
	if len(a.steps) == 0 {
		return succeeds
	}
	step := a.steps[0]
	if len(a.steps) > 1 {
		a.steps = a.steps[1:]
	}
	return step
}

func (r *mockRequest) isCheck() bool {
	if len(r.calls) != 1 || r.body[0] == '[' {
		return false
	}
	method := r.calls[0].Method
	return method == "eth_chainId" || method == "eth_blockNumber" || isReport(r.body)
}

// isReport reports whether a body is the node's request for an upstream's newest block.
func isReport(body string) bool {
	return strings.Contains(body, `"eth_getBlockByNumber","params":["latest",false]`)
}

// newestBlock is the head of an upstream on Ethereum, where the slot of block tip has just begun.
func newestBlock(number, tip uint64) string {
	const form = `{"number":"%#x","hash":"0x%064x","parentHash":"0x%064x","timestamp":"%#x"}`
	return fmt.Sprintf(form, number, number, number-1, time.Now().Unix()-12*int64(tip-number))
}

// tip is the newest block of the chain.
func (b *failoverBench) tip() (number uint64) {
	for _, a := range b.accounts {
		number = max(number, a.head)
	}
	return number
}

// checkReply is the response of an upstream on Ethereum to the node's own checks. It is empty for other requests.
func checkReply(request string) string {
	switch {
	case strings.Contains(request, "eth_chainId"):
		return rpcReply(`"result":"0x1"`)
	case isReport(request):
		return rpcReply(`"result":` + newestBlock(1000, 1000))
	}
	return ""
}
