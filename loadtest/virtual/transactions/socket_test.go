package transactions

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/loadtest/internal/scripted"
	"apiproxy.internal/loadtest/internal/timeline"
)

// withSockets returns an address at which the upstream also responds to calls on WebSockets.
func (u *upstream) withSockets(t *testing.T) string {
	plain := scripted.Upstream(t, u.respond)
	return e2e.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !websocket.IsWebSocketUpgrade(r) {
			plain.ServeHTTP(w, r)
			return
		}
		conn, err := new(websocket.Upgrader).Upgrade(w, r, nil)
		if err != nil {
			return
		}
		defer conn.Close()
		for {
			_, call, err := conn.ReadMessage()
			if err != nil || conn.WriteMessage(websocket.TextMessage, []byte(u.bodyFor(string(call)))) != nil {
				return
			}
		}
	})).URL
}

func TestProofOverASocketEndsOlderResults(t *testing.T) {
	for name, proof := range map[string]func(timeline.Transaction) string{
		"receipt":       receipt,
		"nonce":         func(tx timeline.Transaction) string { return nonce(tx.Sender) },
		"nonce too low": send,
	} {
		onOneAndThree(t, name, func(t *testing.T, nodes int) {
			b := direct(t, blockTime)
			b.launch(nodes, fmt.Sprintf("proxy: {cache_size: 1MiB}\nproviders: {api: {preset: alchemy-payg, upstream: %q}}", b.upstream.withSockets(t)))
			dialer := websocket.Dialer{NetDialContext: b.Client.Transport.DialContext}
			conn, _, err := dialer.Dial("ws"+strings.TrimPrefix(b.urls[0], "http"), nil)
			rig.Must(t, err)
			defer conn.Close()
			if nodes > 1 {
				b.Link(2).Delay(5 * time.Millisecond) // The round trip is within shared_cache_wait.
			}
			b.eachMined(func(tx timeline.Transaction) {
				rig.Must(t, conn.WriteMessage(websocket.TextMessage, []byte(proof(tx))))
				_, _, err := conn.ReadMessage()
				rig.Must(t, err)
				b.wantIncluded(tx, b.postAtAll(balance(tx))...)
				b.wantIncluded(tx, b.postAtAll(receipt(tx))...)
			})
		})
	}
}
