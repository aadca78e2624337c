package concurrency

import (
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
)

// max_connections is divided by the same code. The upstream takes a second to decline each handshake.
func TestOneOfTwoHandshakesGetsADistantShare(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		s := start(t, 3, "websocket: {max_connections: 1}", unlimited+noBreaker)
		s.delay(150 * time.Millisecond)
		var passed atomic.Int64
		handshake := func(node int) {
			a, err := s.Client.Try(http.MethodGet, s.url(node, "socket", time.Second), "",
				"Connection", "Upgrade", "Upgrade", "websocket", "Sec-WebSocket-Version", "13", "Sec-WebSocket-Key", "dGhlIHNhbXBsZSBub25jZQ==")
			if err == nil && a.Status != http.StatusTooManyRequests {
				passed.Add(1)
			}
			time.Sleep(time.Second) // virtual
		}
		for range 4 {
			handshake(0)
			e2e.Together(2, func(i int) { handshake(1 + i) })
		}
		s.expect(1, map[int]int{http.StatusOK: int(passed.Load())}, 8)
	})
}
