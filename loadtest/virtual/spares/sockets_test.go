package spares

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/rig"
)

// socketSide lets an upstream respond to calls on WebSockets. Its failures concern only POSTs.
type socketSide struct {
	refuses atomic.Bool // handshakes
	calls   atomic.Int64
	delay   atomic.Int64
}

func (u *upstream) withSockets(t *testing.T) *socketSide {
	side := new(socketSide)
	u.url = e2e.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !websocket.IsWebSocketUpgrade(r) {
			u.ServeHTTP(w, r)
		} else if side.refuses.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
		} else if conn, err := new(websocket.Upgrader).Upgrade(w, r, nil); err == nil {
			side.serve(u, conn)
		}
	})).URL
	return side
}

func (s *socketSide) serve(u *upstream, conn *websocket.Conn) {
	defer conn.Close()
	var writing sync.Mutex
	for c := (call{}); conn.ReadJSON(&c) == nil; c = (call{}) {
		s.calls.Add(1)
		if c.Method == "test_subscribeToOneHead" {
			conn.WriteMessage(websocket.TextMessage, fmt.Appendf(nil,
				`{"jsonrpc":"2.0","method":"eth_subscription","params":{"subscription":"0xa","result":%s}}`, u.header(u.head())))
			continue
		}
		message := fmt.Appendf(nil, `{"jsonrpc":"2.0","id":%s,"result":%s}`, c.ID, u.result(c))
		time.AfterFunc(latency+time.Duration(s.delay.Load()), func() {
			writing.Lock()
			defer writing.Unlock()
			conn.WriteMessage(websocket.TextMessage, message)
		})
	}
}

type socket struct {
	*websocket.Conn
	t *testing.T
}

// openSocket is that of a web page which only websocket.origins admits.
func (b *bench) openSocket() socket {
	dialer := websocket.Dialer{NetDialContext: b.Client.Transport.DialContext}
	conn, _, err := dialer.Dial("ws"+strings.TrimPrefix(b.URL(0), "http")+"/api", http.Header{"Origin": {"https://app.test"}})
	rig.Must(b.t, err)
	b.t.Cleanup(func() { conn.Close() })
	return socket{conn, b.t}
}

func (s socket) send(message string) {
	rig.Must(s.t, s.WriteMessage(websocket.TextMessage, []byte(message)))
}

func (s socket) receive() response {
	began := time.Now()
	s.SetReadDeadline(began.Add(time.Minute))
	_, message, err := s.ReadMessage()
	rig.Must(s.t, err)
	return response{e2e.Answer{Status: 200, Body: string(message)}, time.Since(began)}
}

func (s socket) call(message string) response {
	s.send(message)
	return s.receive()
}

func (b *bench) startWithSockets() (first, spare *socketSide) {
	b.setBlockTime(250 * ms)
	first, spare = b.first.withSockets(b.t), b.spare.withSockets(b.t)
	b.start("preset: alchemy-payg, websocket: {origins: ['https://app.test']}")
	return first, spare
}

// socketAtSpare returns a socket that was opened while the first upstream refused handshakes.
func (b *bench) socketAtSpare() (s socket, spare *socketSide) {
	first, spare := b.startWithSockets()
	first.refuses.Store(true)
	s = b.openSocket()
	first.refuses.Store(false)
	return s, spare
}

func TestSocketAtTheSpareReadsFromTheServingUpstream(t *testing.T) {
	onOneAndThree(t, "", func(t *testing.T, b *bench) {
		b.spare.lag = 8
		s, spare := b.socketAtSpare()
		const reads = 100
		for i := range reads {
			head := b.first.head()
			r := s.call(about(getBalance, i))
			if !r.isServed() || number(string(r.results()[0])) < head || r.took > 100*ms {
				t.Fatalf("read %d at block %#x: got %v", i, head, r)
			}
			pause(200 * ms)
		}
		bill := len(b.first.received()) + len(b.spare.received()) + int(spare.calls.Load())
		t.Logf("%d reads cost %d calls", reads, bill)
		if bill > reads+8 {
			t.Errorf("want %d calls at most", reads+8)
		}
		for _, stays := range []string{rpc("eth_subscribe", `"newHeads"`), rpc("eth_newBlockFilter", ""), about("eth_getFilterChanges", 0), about(sendRaw, 0)} {
			before := spare.calls.Load()
			if r := s.call(stays); !r.isServed() || spare.calls.Load() != before+1 {
				t.Errorf("%s has not stayed on the socket: got %v", stays, r)
			}
		}
		// The spare lags, so it cannot serve a read that needs its filter.
		if r := s.call(about("eth_getFilterLogs", 0)); r.isServed() || spare.calls.Load() != 4 {
			t.Errorf("the logs of a filter: got %v", r)
		}
	})
}

func TestSocketsAloneBeginAndEndATerm(t *testing.T) {
	run(t, "", 1, func(t *testing.T, b *bench) {
		first, _ := b.startWithSockets()
		recovery := time.Now().Add(30 * sec)
		b.first.failIf(unavailable, func(c call) bool { return c.at.Before(recovery) })
		first.refuses.Store(true)
		s := b.openSocket()
		pause(10 * sec)
		b.wantWithin(100*ms, s.call(about(getBalance, 0)))
		if kinds := b.problemKinds(); !slices.Contains(kinds, "upstream_replaced") {
			t.Errorf("in the outage: got the problems %q", kinds)
		}
		for i := range 10 {
			pause(10 * sec)
			b.wantServed(s.call(about(getBalance, i)))
		}
		if kinds := b.problemKinds(); slices.Contains(kinds, "upstream_replaced") {
			t.Errorf("after the recovery: got the problems %q", kinds)
		}
	})
}

func TestHandshakesHaveNoUpstreamChecked(t *testing.T) {
	run(t, "", 1, func(t *testing.T, b *bench) {
		b.first.fail(unavailable) // It takes only sockets.
		_, spare := b.startWithSockets()
		for i := range 30 {
			b.wantServed(b.openSocket().call(about(getBalance, i)))
			pause(2 * sec)
		}
		if calls := len(b.spare.received(getBalance)) + int(spare.calls.Load()); calls > 0 {
			t.Errorf("the spare got %d reads", calls)
		}
	})
}

func TestPostsOfASocket(t *testing.T) {
	run(t, "concurrent", 1, func(t *testing.T, b *bench) {
		s, _ := b.socketAtSpare()
		b.first.takes(sec)
		began := time.Now()
		for i := range 20 {
			s.send(about(getBalance, i))
		}
		for range 20 {
			b.wantServed(s.receive())
		}
		if took := time.Since(began); took > 3*sec {
			t.Errorf("20 reads of a second each took %v", took)
		}
	})
	run(t, "batch and long response", 1, func(t *testing.T, b *bench) {
		s, _ := b.socketAtSpare()
		r := s.call(batch(logsUpTo(900, 900, 0), logsUpTo(900, 900, 1)))
		if !r.isServed() || r.logs() != 1800 || len(r.results()) != 2 {
			t.Errorf("got %d logs in %v", r.logs(), r)
		}
	})
	run(t, "error without an id", 1, func(t *testing.T, b *bench) {
		s, _ := b.socketAtSpare()
		b.first.fail(failure{status: 400, code: -32600, message: "no", whole: true}, getBalance)
		if r := s.call(about(getBalance, 0)); !strings.Contains(r.Body, `"id":1,"error"`) {
			t.Errorf("got %v", r)
		}
	})
}

func TestPostsOfASocketObeyItsCaller(t *testing.T) {
	const token = "0123456789abcdef0123456789abcdef"
	run(t, "", 1, func(t *testing.T, b *bench) {
		first, spare := b.first.withSockets(t), b.spare.withSockets(t)
		first.refuses.Store(true)
		b.Cluster = e2e.Start(t, 1, fmt.Sprintf(`proxy: {unknown_callers: refuse}
providers: {api: {preset: alchemy-payg, upstream: %q, order: [default], accounts: {default: {%s}, %s}}}
callers: {app: {tokens: [{sha256: "%x"}], deny: {api: [{rpc: eth_gasPrice}]}, budgets: {api: {day: {limit: 70, per: day}}}}}
plans: {daily: {windows: {day: {limit: 100k, per: day}}}}`, b.first.url, keys, account("spare", "daily", b.spare), sha256.Sum256([]byte(token))))
		dialer := websocket.Dialer{NetDialContext: b.Client.Transport.DialContext, Subprotocols: []string{"rpc", token}}
		conn, _, err := dialer.Dial("ws"+strings.TrimPrefix(b.URL(0), "http")+"/api", nil)
		rig.Must(t, err)
		defer conn.Close()
		s := socket{conn, t}
		if r := s.call(rpc("eth_gasPrice", "")); !strings.Contains(r.Body, `"id":1,"error":{"code":-32000`) {
			t.Errorf("a denied call: got %v", r)
		}
		for i := range 3 { // Each costs 20 units.
			b.wantServed(s.call(about(getBalance, i)))
		}
		if r := s.call(about(getBalance, 3)); !strings.Contains(r.Body, `"id":1,"error":{"code":-32005`) || spare.calls.Load() != 0 {
			t.Errorf("beyond the budget: got %v, after %d calls on the socket", r, spare.calls.Load())
		}
	})
}

func TestSocketDeliversItsPostsBeforeItCloses(t *testing.T) {
	run(t, "", 1, func(t *testing.T, b *bench) {
		s, _ := b.socketAtSpare()
		b.wantServed(s.call(about(getBalance, 0)))
		b.first.takes(sec)
		s.send(about(getBalance, 1))
		pause(100 * ms)
		together(func() { b.Nodes[0].Stop(t.Context()) }, func() {
			b.wantServed(s.receive())
			if _, _, err := s.ReadMessage(); !websocket.IsCloseError(err, websocket.CloseGoingAway) {
				t.Errorf("got %v, want the close code 1001", err)
			}
		})
	})
}

func TestHeadOnASocketPrecedesReadsAtOtherNodes(t *testing.T) {
	run(t, "", 3, func(t *testing.T, b *bench) {
		b.spare.lag = -4
		s, _ := b.socketAtSpare()
		b.Link(2).Delay(5 * ms) // The round trip is within shared_cache_wait.
		for i := range 5 {
			pause(2 * sec)
			pushed := b.spare.head()
			s.call(`{"jsonrpc":"2.0","method":"test_subscribeToOneHead"}`)
			r := response{Answer: b.Client.Send(http.MethodPost, b.URL(2)+"/api", about("test_uncachedRead", i))}
			if !r.isServed() || number(string(r.results()[0])) < pushed {
				t.Errorf("after block %#x: got %v", pushed, r)
			}
		}
	})
}

func TestSocketAtTheServingUpstreamCausesNoPost(t *testing.T) {
	onOneAndThree(t, "", func(t *testing.T, b *bench) {
		first, _ := b.startWithSockets()
		s := b.openSocket()
		before := len(b.first.received()) + len(b.spare.received())
		for i := range 30 {
			b.wantServed(s.call(about(getBalance, i)))
		}
		if posts := len(b.first.received()) + len(b.spare.received()) - before; posts != 0 || first.calls.Load() != 30 {
			t.Errorf("30 reads caused %d POSTs and %d calls on the socket", posts, first.calls.Load())
		}
	})
}

func TestSocketsOfUpstreamsThatTakeNoPost(t *testing.T) {
	run(t, "", 1, func(t *testing.T, b *bench) {
		for _, u := range []*upstream{b.first, b.spare} {
			u.fail(failure{status: 426, code: -32000, message: "Upgrade Required", whole: true})
		}
		s, spare := b.socketAtSpare()
		for i := range 30 {
			r := s.call(about(getBalance, i))
			b.wantServed(r)
			b.wantWithin(100*ms, r)
			pause(sec)
		}
		// The failed report of the first upstream may cause a second request.
		if reports := len(b.spare.received(getBlock)); spare.calls.Load() != 30 || reports > 2 {
			t.Errorf("the spare got %d calls on the socket, and %d requests for its head", spare.calls.Load(), reports)
		}
	})
}

func TestSocketsAfterATakeover(t *testing.T) {
	onOneAndThree(t, "", func(t *testing.T, b *bench) {
		b.spare.lag = 4
		first, spare := b.startWithSockets()
		old := b.openSocket()
		first.delay.Store(int64(5 * sec))
		for i := range 20 {
			old.send(about(getBalance, i))
		}
		pause(100 * ms)
		b.first.fail(unavailable)
		b.wantServed(b.postAndRepeat(about(getBalance, 0)))
		began := time.Now()
		for range 20 {
			b.wantServed(old.receive())
		}
		if took := time.Since(began); took > 7*sec {
			t.Errorf("the late responses took %v, as if they were held one after the other", took)
		}
		b.wantServed(old.call(about(getBalance, 0)), b.openSocket().call(about(getBalance, 1)))
		if first.calls.Load() != 20 || spare.calls.Load() != 1 {
			t.Errorf("the sockets carried %d and %d calls, want 20 at the first upstream and the new one's at the spare", first.calls.Load(), spare.calls.Load())
		}
	})
}
