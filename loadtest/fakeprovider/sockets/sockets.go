// Package sockets is the WebSocket side of a fake provider, on gorilla/websocket.
package sockets

import (
	"bytes"
	"encoding/binary"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gorilla/websocket"
)

// Provider sends back what it gets. It obeys two messages instead: "close REASON" and "drop". A
// message with the string "held" gets no reply; a test can give it one with Push.
type Provider struct {
	Pings     atomic.Int64
	Handshake atomic.Pointer[http.Request] // the last one

	mu   sync.Mutex // guards open and all writes of messages
	open map[*websocket.Conn]bool
}

// ServeHTTP accepts any handshake but one with the parameter "refuse", whose target it quotes.
func (p *Provider) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	p.Handshake.Store(r)
	if r.URL.Query().Has("refuse") {
		http.Error(w, "refused: "+r.RequestURI, http.StatusForbidden)
		return
	}
	c, err := (&websocket.Upgrader{Subprotocols: []string{"chat"}, EnableCompression: true}).Upgrade(w, r, nil)
	if err != nil {
		return
	}
	p.mu.Lock()
	if p.open == nil {
		p.open = map[*websocket.Conn]bool{}
	}
	p.open[c] = true
	p.mu.Unlock()
	c.SetPingHandler(func(data string) error {
		p.Pings.Add(1)
		return c.WriteControl(websocket.PongMessage, []byte(data), time.Time{})
	})
	for err == nil {
		err = p.serve(c)
	}
	p.mu.Lock()
	delete(p.open, c)
	p.mu.Unlock()
	_ = c.Close()
}

func (p *Provider) serve(c *websocket.Conn) error {
	kind, message, err := c.ReadMessage()
	if err != nil {
		return err
	}
	if reason, ok := bytes.CutPrefix(message, []byte("close ")); ok {
		return c.WriteControl(websocket.CloseMessage, websocket.FormatCloseMessage(4000, string(reason)), time.Time{})
	}
	if string(message) == "drop" {
		return http.ErrAbortHandler
	}
	if bytes.Contains(message, []byte(`"held"`)) {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return c.WriteMessage(kind, message)
}

// Push sends every socket a message, and returns how many took it.
func (p *Provider) Push(message []byte) (sent int) { return p.push(websocket.TextMessage, message) }

// PushClose is Push for a close frame with any code, also one that must not be sent.
func (p *Provider) PushClose(code uint16) (sent int) {
	return p.push(websocket.CloseMessage, binary.BigEndian.AppendUint16(nil, code))
}

// Open is the number of sockets that have not ended.
func (p *Provider) Open() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.open)
}

func (p *Provider) push(kind int, message []byte) (sent int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for c := range p.open {
		if c.WriteMessage(kind, message) == nil {
			sent++
		}
	}
	return sent
}
