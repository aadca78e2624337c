package sockets

import (
	"fmt"
	"testing"
)

func TestCallsWaitForPerIP(t *testing.T) {
	s := start(t, 1, "protocol: jsonrpc, websocket: {}", "rate_limit: {per_ip: {rate: 50, burst: 1, max_wait: 1m}}")
	c := s.dial(0)
	for id := range 5 {
		call := fmt.Sprintf(`{"id":%d,"method":"a"}`, id)
		if got := s.ask(c, call); got != call {
			t.Fatal(got)
		}
		s.respond(c, result(id))
	}
}
