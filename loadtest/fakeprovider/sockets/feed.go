package sockets

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"

	"github.com/gorilla/websocket"
)

// Alchemy bills 10 CU for a subscription, and 1 CU for each 25 bytes that it pushes.
const (
	subscribeCost = 10
	bytesPerUnit  = 25
	heads         = 10
)

// Feed is a provider that sends ten heads to a subscriber. It is called with each cost in CU.
type Feed func(cost int)

// Beside serves the handshakes, and leaves all other requests to a handler.
func (bill Feed) Beside(other http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !websocket.IsWebSocketUpgrade(r) {
			other.ServeHTTP(w, r)
			return
		}
		c, err := new(websocket.Upgrader).Upgrade(w, r, nil)
		if err != nil {
			return
		}
		for err == nil {
			err = bill.serve(c)
		}
		_ = c.Close()
	})
}

func (bill Feed) serve(c *websocket.Conn) error {
	_, _, err := c.ReadMessage()
	if err != nil {
		return err
	}
	bill(subscribeCost)
	err = c.WriteMessage(websocket.TextMessage, []byte(`{"jsonrpc":"2.0","id":1,"result":"0xa1"}`))
	for number := 0; number < heads && err == nil; number++ {
		head := fmt.Sprintf(`{"jsonrpc":"2.0","method":"eth_subscription","params":{"subscription":"0xa1","result":{"number":"0x%x"}}}`, number)
		head += strings.Repeat(" ", 5*bytesPerUnit-len(head))
		bill(len(head) / bytesPerUnit)
		err = c.WriteMessage(websocket.TextMessage, []byte(head))
	}
	return err
}

// Subscribe is a client of a Feed at an HTTP URL. It reads all heads, and leaves.
func Subscribe(dial func(context.Context, string, string) (net.Conn, error), url string, header http.Header) error {
	dialer := websocket.Dialer{NetDialContext: dial}
	c, response, err := dialer.Dial("ws"+strings.TrimPrefix(url, "http"), header)
	if err != nil {
		return err
	}
	err = c.WriteMessage(websocket.TextMessage, []byte(`{"jsonrpc":"2.0","id":1,"method":"eth_subscribe","params":["newHeads"]}`))
	for read := 0; read <= heads && err == nil; read++ {
		_, _, err = c.ReadMessage()
	}
	return errors.Join(err, c.Close(), response.Body.Close())
}
