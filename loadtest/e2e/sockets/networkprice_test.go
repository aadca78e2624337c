package sockets

import "testing"

func TestNetworkHasItsOwnPrice(t *testing.T) {
	s := start(t, 1, "plan: p, websocket: {pushed: {per_kilobyte: 0.2}}",
		"plans: {p: {windows: {month: {limit: 200, per: month}}, pushed: {per_byte: 0.04}}}")
	c := s.dial(0)
	for range 10 { // The echoes are 1 MB, which costs exactly the month.
		s.ask(c, string(make([]byte, 100_000)))
	}
	s.provider.Push([]byte("x"))
	s.closes(c, 1008, "is used up")
}
