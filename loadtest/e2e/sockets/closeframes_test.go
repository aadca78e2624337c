package sockets

import (
	"encoding/binary"
	"strings"
	"testing"
	"time"

	gorilla "github.com/gorilla/websocket"

	"apiproxy.internal/loadtest/e2e"
)

// dialPlain opens a socket that sends any close code.
func (s *stand) dialPlain() *gorilla.Conn {
	s.t.Helper()
	c, response, err := gorilla.DefaultDialer.DialContext(s.ctx, "ws"+strings.TrimPrefix(s.URL(0), "http")+"/api/", nil)
	s.check(err)
	_ = response.Body.Close()
	s.t.Cleanup(func() { _ = c.Close() })
	s.check(c.SetReadDeadline(time.Now().Add(e2e.Patience)))
	s.check(c.WriteMessage(gorilla.TextMessage, []byte("the provider knows the socket")))
	_, _, err = c.ReadMessage()
	s.check(err)
	return c
}

// readSlowly pings before each message, as a client does that has not seen the close frame yet.
func (s *stand) readSlowly(c *gorilla.Conn, messages ...string) {
	s.t.Helper()
	for i, want := range messages {
		s.check(c.WriteMessage(gorilla.PingMessage, nil))
		if _, got, err := c.ReadMessage(); string(got) != want {
			s.t.Fatalf("message %d: %.8q, %v", i, got, err)
		}
	}
}

func (s *stand) awaitMessages(direction string, n float64) {
	s.t.Helper()
	s.Client.Eventually("the node has the messages", func() bool {
		all := e2e.Series(s.t, s.Client.Get(s.URL(0)+"/metrics").Body)
		return all[`api_proxy_websocket_messages_total{provider="api",direction="`+direction+`"}`] >= n
	})
}

// The node is still writing the first message when its writes to the provider begin to fail.
func TestSlowReaderGetsAllOfAProviderThatHasLeft(t *testing.T) {
	s := start(t, 1, "websocket: {}", "")
	c := s.dialPlain()
	messages := []string{strings.Repeat("x", 8<<20), "second", "third"}
	for _, m := range messages {
		s.provider.Push([]byte(m))
	}
	s.provider.PushClose(4000)
	s.awaitMessages("received", 2)
	s.check(c.WriteMessage(gorilla.TextMessage, []byte("drop")))
	s.Client.Eventually("the provider has left", func() bool { return s.provider.Open() == 0 })
	s.check(c.WriteMessage(gorilla.TextMessage, []byte("the provider's system resets the connection")))
	s.awaitMessages("sent", 3)
	s.readSlowly(c, messages...)
	if _, _, err := c.ReadMessage(); !gorilla.IsCloseError(err, 4000) {
		t.Fatal(err)
	}
}

// The node has written everything, but a connection that it closed would be reset by the pings.
func TestSlowReaderHasTimeToSeeTheProvidersClose(t *testing.T) {
	s := start(t, 1, "websocket: {max_connections: 1}", "")
	c := s.dialPlain()
	messages := strings.Fields("one two three four five")
	for _, m := range messages {
		s.provider.Push([]byte(m))
	}
	s.provider.PushClose(4000)
	s.Client.Eventually("the place is free before the client replies", func() bool {
		other, err := s.try(0)
		if err == nil {
			_ = other.CloseNow()
		}
		return err == nil
	})
	s.readSlowly(c, messages...)
	if _, _, err := c.ReadMessage(); !gorilla.IsCloseError(err, 4000) {
		t.Fatal(err)
	}
}

func TestForbiddenCloseCodes(t *testing.T) {
	s := start(t, 1, "websocket: {}", "")
	for code, want := range map[uint16]int{
		0: 1002, 999: 1002, 1004: 1002, 1005: 1002, 1006: 1002, 1015: 1002, 2999: 1002, 5000: 1002,
		1000: 1000, 1003: 1003, 1007: 1007, 1013: 1013, 3000: 3000, 4999: 4999,
	} {
		for _, from := range []string{"client", "provider"} {
			c := s.dialPlain()
			if from == "client" {
				s.check(c.WriteMessage(gorilla.CloseMessage, binary.BigEndian.AppendUint16(nil, code)))
			} else {
				s.provider.PushClose(code)
			}
			if _, _, err := c.ReadMessage(); !gorilla.IsCloseError(err, want) {
				t.Errorf("%d from the %s: %v, want %d", code, from, err, want)
			}
			_ = c.Close()
		}
	}
}
