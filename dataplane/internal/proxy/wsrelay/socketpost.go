package wsrelay

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"regexp"
	"slices"

	"apiproxy.internal/dataplane/internal/codec/http1"
	"apiproxy.internal/dataplane/internal/codec/websocket"
	"apiproxy.internal/dataplane/internal/downstream"
	"apiproxy.internal/dataplane/internal/metering"
	"apiproxy.internal/dataplane/internal/outcome"
	"apiproxy.internal/dataplane/internal/proxy/inbound"
	"apiproxy.internal/dataplane/internal/proxy/refusal"
	"apiproxy.internal/dataplane/internal/sys/memlimit"
)

// post serves a message as a POST of the socket's caller, which passes all rules and limits, and is logged.
func (s *socket) post(b *binding, m websocket.Message) {
	ids, batch := s.expect(m.Payload)
	s.pending.list(&sentCall{sent: s.p.Clock(), batch: batch}, ids)
	s.aside(m, func(m websocket.Message) {
		c := &postSession{Memory: s.postOf(m.Payload), until: s.open, memory: memlimit.Claim{Of: s.p.memory}}
		defer c.memory.Release()
		c.x = s.p.begin(c, inbound.ForCaller)
		c.x.Serve()
		c.drain(b.plan.WebSocket.MaxMessage)
		if c.Gone() { // The call stays pending, like one whose provider has not responded before the close.
			return
		}
		ids, _ := metering.IDs(m.Payload, math.MaxInt)
		m.Payload = c.response
		if !slices.ContainsFunc(metering.ResponseIDs(c.response), isID) {
			m = c.failure.response(ids, batch)
		}
		if len(ids) > 0 || c.status >= 300 {
			s.passNow(m)
		}
		kept, due := s.pending.take(ids)
		for _, x := range kept { // This call has expired, and a later one has its id.
			s.settleCall(x, nil)
		}
		s.discharge(due)
	})
}

func isID(id []byte) bool { return string(id) != "null" }

// notForPost matches the header fields of a handshake that a POST omits or replaces.
var notForPost = regexp.MustCompile(`(?i)^(connection|upgrade|sec-websocket-.*|content-.*|accept-encoding|cache-control|x-request-id)$`)

// postOf has the target and the tokens of the handshake. Like a call on the socket, it is not served from the cache.
func (s *socket) postOf(body []byte) *downstream.Memory {
	r := s.handshake.Head
	fields, _ := http1.ParseFields(nil, r.Section) // They have parsed before.
	r.Method, r.Length, r.IsMessage = inbound.CallMethod, int64(len(body)), true
	r.Section = fmt.Appendf(nil, "X-Request-ID: %s\r\nContent-Type: application/json\r\nCache-Control: no-cache\r\n", s.requestID)
	for _, f := range fields {
		if http1.EqualFold(f.Name, inbound.ProtocolField) { // One of them may be the token.
			for protocol := range bytes.SplitSeq(f.Value, []byte(",")) {
				r.Section = fmt.Appendf(r.Section, "%s: %s\r\n", f.Name, bytes.TrimSpace(protocol))
			}
		} else if !notForPost.Match(f.Name) {
			r.Section = fmt.Appendf(r.Section, "%s: %s\r\n", f.Name, f.Value)
		}
	}
	return &downstream.Memory{Head: r, Content: bytes.NewReader(body)}
}

// postSession keeps the response to a POST.
type postSession struct {
	callSession
	x        *Exchange // until it has responded
	memory   memlimit.Claim
	status   int
	response []byte
	failure  callError // for a response that is none of JSON-RPC
}

// Reply implements downstream.Session.
func (c *postSession) Reply(h *downstream.Head, body []byte) []byte {
	c.status, c.response, c.failure = h.Status, body, c.x.callError()
	if c.x.Out.Detail == "" {
		c.failure = newCallError("-32000", fmt.Sprintf("the provider has sent status %d without a complete result", h.Status), outcome.ConnectionBroken)
	}
	return nil
}

// Stream implements downstream.Session.
func (c *postSession) Stream(h *downstream.Head, _ int64, body downstream.Body) {
	c.Reply(h, nil)
	c.Streamed = body
}

// drain reads a streamed response, and ends its request. It keeps nothing of one that is cut short.
func (c *postSession) drain(maxSize int) {
	if c.Streamed == nil {
		return
	}
	var whole bytes.Buffer
	var err error
	for err == nil && whole.Len() <= maxSize && c.memory.Take(inbound.MaxBuffered) {
		_, err = io.CopyN(&whole, c.Streamed, inbound.MaxBuffered)
	}
	switch {
	case errors.Is(err, io.EOF):
		c.response, err = whole.Bytes(), nil
	case err == nil:
		c.failure = newCallError("-32000", "the response exceeds websocket.max_message_size or the node's free memory", refusal.NoMemory.Kind)
	}
	_ = c.Streamed.CloseWithError(err)
}
