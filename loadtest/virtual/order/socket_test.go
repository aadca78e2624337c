package order

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/gorilla/websocket"

	"apiproxy.internal/loadtest/fakeprovider/evm"
	"apiproxy.internal/loadtest/internal/scripted"
)

const subscription = `"0xabcdef"`

var subscribeToHeads = call{"eth_subscribe", `"newHeads"`}

// A connection is a WebSocket on which several goroutines may write.
type connection struct {
	*websocket.Conn
	writing sync.Mutex
}

func (c *connection) write(message string) {
	c.writing.Lock()
	defer c.writing.Unlock()
	c.WriteMessage(websocket.TextMessage, []byte(message))
}

// withSockets lets the upstream respond to single calls on WebSockets, and push its heads there.
func (u *upstream) withSockets(plain http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !websocket.IsWebSocketUpgrade(r) || u.isDown() {
			plain.ServeHTTP(w, r)
		} else if conn, err := new(websocket.Upgrader).Upgrade(w, r, nil); err == nil {
			u.serveSocket(&connection{Conn: conn})
		}
	})
}

func (u *upstream) isDown() bool {
	u.chain.mu.Lock()
	defer u.chain.mu.Unlock()
	return u.faultFor(scripted.Request{Calls: make([]evm.Call, 1)}) != works
}

func (u *upstream) serveSocket(conn *connection) {
	closed := make(chan struct{})
	defer close(closed)
	defer conn.Close()
	for {
		q := scripted.Request{Calls: make([]evm.Call, 1)}
		if conn.ReadJSON(&q.Calls[0]) != nil {
			return
		}
		if q.Calls[0].Method == subscribeToHeads.method {
			conn.write(q.Respond(0, func(evm.Call) scripted.Outcome { return scripted.Result(subscription) }).Body)
			go u.pushHeads(conn, closed)
			continue
		}
		u.chain.mu.Lock()
		response := q.Respond(u.latency(), u.execute)
		u.chain.mu.Unlock()
		u.chain.tracef("    upstream %d gets %s on a socket: %.100s", u.index, q.Calls[0].Method, response.Body)
		time.AfterFunc(response.Delay, func() { conn.write(response.Body) })
	}
}

// pushHeads also closes the socket when the upstream goes down.
func (u *upstream) pushHeads(conn *connection, closed <-chan struct{}) {
	for pushed := u.head(); u.socketsLast || !u.isDown(); {
		if head := u.head(); head > pushed {
			pushed = head
			conn.write(fmt.Sprintf(`{"jsonrpc":"2.0","method":"eth_subscription","params":{"subscription":%s,"result":%s}}`,
				subscription, u.chain.header(head)))
		}
		select {
		case <-closed:
			return
		case <-time.After(100 * ms):
		}
	}
	conn.Close()
}

// A socket is a caller's WebSocket to a node.
type socket struct {
	connection
	callers *callers
	node    int
	closed  chan struct{}

	mu      sync.Mutex
	waiting []chan result // by id, from 1
}

// subscribe opens a socket whose pushed heads count as responses. It returns nil if that fails.
func (c *callers) subscribe(node int) *socket {
	dialer := websocket.Dialer{NetDialContext: c.client.Transport.DialContext, HandshakeTimeout: patience}
	conn, _, err := dialer.Dial("ws"+strings.TrimPrefix(c.urls[node], "http"), nil)
	c.chain.tracef("a socket to node %d is opened: %v", node, err)
	if err != nil {
		return nil
	}
	s := &socket{Conn: conn, callers: c, node: node, closed: make(chan struct{})}
	go s.receive()
	if s.send([]call{subscribeToHeads})[0] == "" {
		s.close()
		return nil
	}
	return s
}

func (s *socket) close() {
	s.Close()
	<-s.closed
}

func (s *socket) receive() {
	defer close(s.closed)
	for {
		var message struct {
			ID     int
			Result json.RawMessage
			Params struct{ Result struct{ Number result } }
		}
		_, text, err := s.ReadMessage()
		if err != nil {
			return
		}
		s.callers.chain.tracef("node %d sends on a socket: %.150s", s.node, text)
		json.Unmarshal(text, &message)
		if block, isHead := message.Params.Result.Number.number(); isHead {
			s.callers.notice(s.node, block)
		}
		s.mu.Lock()
		if i := message.ID - 1; i >= 0 && i < len(s.waiting) && s.waiting[i] != nil {
			s.waiting[i] <- result(message.Result)
			s.waiting[i] = nil
		}
		s.mu.Unlock()
	}
}

// send sends the calls one after the other.
func (s *socket) send(calls []call) []result {
	results := make([]result, len(calls))
	for i, c := range calls {
		response := make(chan result, 1)
		s.mu.Lock()
		s.waiting = append(s.waiting, response)
		id := len(s.waiting)
		s.mu.Unlock()
		s.write(c.encode(id))
		select {
		case results[i] = <-response:
		case <-s.closed:
		case <-time.After(time.Minute):
		}
	}
	return results
}
