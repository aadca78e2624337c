// Package sockets tests WebSockets between two libraries: fasthttp's as the client, gorilla's as the provider.
package sockets

import (
	"bytes"
	"context"
	"fmt"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/valyala/fasthttp/websocket"

	"apiproxy.internal/loadtest/e2e"
	fake "apiproxy.internal/loadtest/fakeprovider/sockets"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/loadtest/internal/rig"
)

func TestMain(m *testing.M) { e2e.Main(m) }

const key, token = "provider-key-1234", "caller-token-0123456789"

type stand struct {
	*e2e.Cluster
	t        *testing.T
	ctx      context.Context
	provider fake.Provider
	key      atomic.Value // the provider's, as the next reload finds it
}

func start(t *testing.T, nodes int, provider, rest string) *stand {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), e2e.Patience)
	t.Cleanup(cancel)
	s := &stand{t: t, ctx: ctx}
	s.key.Store(key)
	server := httptest.NewServer(&s.provider)
	t.Cleanup(server.Close)
	s.Cluster = e2e.Start(t, nodes, fmt.Sprintf("providers: {api: {upstream: %q, auth: {type: query, param: k, value_env: KEY}, %s}}\n%s", server.URL, provider, rest),
		func(o *cluster.Options) {
			o.Lookup = func(name string) (string, bool) {
				return map[string]string{"KEY": s.key.Load().(string), "TOKEN": token}[name], true
			}
			if nodes > 1 {
				o.ControlListen, o.Token, o.Relays = "127.0.0.1:0", "admin-token-0123456789abcdef", true
			}
		})
	return s
}

func (s *stand) try(node int, protocols ...string) (*websocket.Conn, error) {
	c, err := websocket.Dial(s.ctx, "ws"+strings.TrimPrefix(s.URL(node), "http")+"/api/", &websocket.DialOptions{Subprotocols: protocols})
	if err == nil {
		s.t.Cleanup(func() { _ = c.CloseNow() })
	}
	return c, err
}

func (s *stand) dial(node int, protocols ...string) *websocket.Conn {
	s.t.Helper()
	c, err := s.try(node, protocols...)
	s.check(err)
	return c
}

func (s *stand) check(err error) {
	s.t.Helper()
	rig.Must(s.t, err)
}

func (s *stand) ask(c *websocket.Conn, message string) string {
	s.t.Helper()
	s.check(c.Write(s.ctx, websocket.MessageText, []byte(message)))
	_, got, err := c.Read(s.ctx)
	s.check(err)
	return string(got)
}

func (s *stand) closes(c *websocket.Conn, code websocket.StatusCode, reason string) {
	s.t.Helper()
	if _, _, err := c.Read(s.ctx); websocket.CloseStatus(err) != code || !strings.Contains(err.Error(), reason) {
		s.t.Fatalf("got %v, want %d with %q", err, code, reason)
	}
}

func TestFramesPass(t *testing.T) {
	s := start(t, 1, "websocket: {max_message_size: 2MiB}", "callers: {app: {tokens: [{name: a, value_env: TOKEN}]}}\nproxy: {unknown_callers: refuse}")
	dial := func() *websocket.Conn { return s.dial(0, "key."+token, "chat") }
	c := dial()
	if offered := s.provider.Handshake.Load().Header.Get("Sec-WebSocket-Protocol"); offered != "chat" || c.Subprotocol() != "chat" {
		t.Fatalf("offered %q, chosen %q", offered, c.Subprotocol())
	}
	for _, size := range []int{0, 125, 126, 1024, 65535, 65536, 2 << 20, 1} {
		if want := strings.Repeat("abcdefg", size/7+1)[:size]; s.ask(c, want) != want {
			t.Fatalf("a message of %d bytes has changed", size)
		}
	}
	w, err := c.Writer(s.ctx, websocket.MessageBinary)
	s.check(err)
	fragment := bytes.Repeat([]byte{1, 2, 3}, 30_000)
	for range 5 {
		_, err = w.Write(fragment)
		s.check(err)
	}
	s.check(w.Close())
	if kind, got, err := c.Read(s.ctx); kind != websocket.MessageBinary || !bytes.Equal(got, bytes.Repeat(fragment, 5)) {
		t.Fatalf("fragments: %d bytes, %v", len(got), err)
	}
	c.CloseRead(s.ctx)
	s.check(c.Ping(s.ctx))
	if s.provider.Pings.Load() != 1 {
		t.Fatal("the ping has not reached the provider")
	}
	s.check(c.Close(s.ctx, 4001, "done"))
	for message, want := range map[string]websocket.CloseError{
		"close bad " + key: {Code: 4000, Reason: "bad redacted"}, "drop": {Code: 1011}, strings.Repeat("x", 2<<20+1): {Code: 1009},
	} {
		c = dial()
		s.check(c.Write(s.ctx, websocket.MessageText, []byte(message)))
		s.closes(c, want.Code, want.Reason)
		_ = c.CloseNow()
	}
	s.Client.Eventually("the log has the close", func() bool {
		return strings.Contains(s.Log("node-1", "access.log"), `"close_code":4001,"close_reason":"done","closed_by":"client","messages_in":9`)
	})
}

func TestKeyOfTheURLIsMaskedInMessages(t *testing.T) {
	s := start(t, 1, "websocket: {}", "")
	c := s.dial(0)
	for _, padding := range []int{0, 200 << 10} {
		text := strings.Repeat(" ", padding) + `{"url":"/?k=KEY"}`
		if got := s.ask(c, strings.Replace(text, "KEY", key, 1)); got != strings.Replace(text, "KEY", "redacted", 1) {
			t.Errorf("after %d bytes: %s", padding, strings.TrimSpace(got))
		}
	}
}

func TestRefusedHandshakes(t *testing.T) {
	s := start(t, 1, `websocket: {origins: ["https://app.example"]}`, "")
	for origin, want := range map[string]string{"https://app.example": "k=redacted", s.URL(0): "k=redacted", "https://other.example": "proxy.cors.origins"} {
		a, err := s.Client.Try("GET", s.URL(0)+"/api/?refuse", "", "Origin", origin, "Connection", "Upgrade", "Upgrade", "websocket",
			"Sec-WebSocket-Version", "13", "Sec-WebSocket-Key", "AAAAAAAAAAAAAAAAAAAAAA==")
		if err != nil || a.Status != 403 || !strings.Contains(a.Body, want) {
			t.Errorf("%s: %d %s %v", origin, a.Status, a.Body, err)
		}
	}
}

func TestSpentPeriodClosesTheSocket(t *testing.T) {
	s := start(t, 1, "protocol: jsonrpc, plan: p, websocket: {}",
		"plans: {p: {windows: {month: {limit: 100, per: month}}, costs: [{rpc: a, cost: 60}], pushed: {per_message: 8, per_byte: 1}}}")
	c := s.dial(0)
	s.ask(c, `{"id":0,"method":"a"}`) // 60, and 8 + 21 for the echo, which is no response
	s.respond(c, result(0))
	if got := s.ask(c, `{"id":"x","method":"a"}`); !strings.Contains(got, `"id":"x","error":{"code":-32005`) {
		t.Fatal(got)
	}
	s.provider.Push([]byte("{ }")) // the last 11
	_, _, err := c.Read(s.ctx)
	s.check(err)
	s.provider.Push([]byte("{}"))
	s.closes(c, 1008, "is used up")
}

func TestReloadKeepsAndDrainCloses(t *testing.T) {
	s := start(t, 1, "websocket: {}", "")
	c := s.dial(0)
	s.check(s.Reload())
	if got := s.ask(c, "still there"); got != "still there" {
		t.Fatal(got)
	}
	stopped := make(chan error)
	go func() { stopped <- s.Nodes[0].Stop(s.ctx) }()
	s.closes(c, 1001, "draining")
	s.check(<-stopped)
}

func TestMaxConnectionsHoldsForTheCluster(t *testing.T) {
	s := start(t, 3, "websocket: {max_connections: 4}", "")
	full := func() {
		t.Helper()
		e2e.Together(3, func(node int) {
			if _, err := s.try(node); err == nil || !strings.Contains(err.Error(), "429") {
				t.Errorf("node %d: %v, want 429", node, err)
			}
		})
	}
	first := s.dial(0)
	for range 3 {
		s.dial(0)
	}
	full()
	s.check(s.StopController(s.ctx))
	s.check(first.Close(s.ctx, 1000, ""))
	s.Client.Eventually("the node uses its share again", func() bool {
		var err error
		first, err = s.try(0)
		return err == nil
	})
	s.check(s.StartController())
	s.Converged(3)
	full()
	s.check(first.Close(s.ctx, 1000, ""))
	s.Client.Eventually("the room moves to another node", func() bool { _, err := s.try(2); return err == nil })
	full()
}
