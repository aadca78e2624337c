package wsrelay

import (
	"bytes"

	"apiproxy.internal/dataplane/internal/codec/websocket"
	"apiproxy.internal/dataplane/internal/metering"
	"apiproxy.internal/dataplane/internal/proxy/dispatch/chaincheck"
	"apiproxy.internal/dataplane/internal/proxy/inbound"
	"apiproxy.internal/dataplane/internal/proxy/refusal"
	"apiproxy.internal/dataplane/internal/sys/memlimit"
)

// A socket keeps its upstream when another one takes over the chain; see package serving. Its calls are then served
// as POSTs (socketpost.go), and the responses to reads that were already sent are held.

// maxAside bounds a socket's POSTs and held responses. Further messages wait for their turn.
const maxAside = 256

// readAtHead stands in for the message whose response is held, because a socket does not keep messages.
var readAtHead = []byte(`{"jsonrpc":"2.0","id":1,"method":"eth_blockNumber"}`)

func (s *socket) route(b *binding, message []byte) chaincheck.Route {
	if b.plan.RPC.Upstreams == nil || s.refusing.Load() != nil {
		return chaincheck.Unordered
	}
	x := s.exchange(b, inbound.ForPart) // Unlike a refresh, it may wait. It is not logged either.
	defer x.Finish()
	x.In.ReadMessage(&b.request, b.path, s.requestID, message)
	x.Turn.Begin(nil, &x.In.Plan.Rules, x.In.Question())
	x.In.WaitOn(&callSession{Memory: s.handshake, until: s.closing})
	return x.Up.Chain.RouteMessage(b.Server, x.Up.AwaitNews)
}

// passInOrder passes on a response that may reflect the head, and discharges its due ids.
func (s *socket) passInOrder(b *binding, m websocket.Message, due int) {
	x := s.exchange(b, inbound.ForRefresh)
	s.describeCall(x, b, readAtHead)
	if x.Up.Chain.IsFree(b.Server) {
		x.Finish()
		s.pass(&s.down, m)
		s.discharge(due)
		return
	}
	s.aside(m, func(m websocket.Message) {
		defer s.discharge(due)
		defer x.Finish()
		if !x.Up.Chain.Hold(b.Server, func() []byte { return m.Payload }, x.Up.AwaitNews) {
			failure := newCallError("-32000", "the call was executed, but "+refusal.Behind.Detail, refusal.Behind.Kind)
			m = failure.response(metering.ResponseIDs(m.Payload), bytes.HasPrefix(bytes.TrimSpace(m.Payload), []byte("[")))
		}
		s.passNow(m)
	})
}

// aside lets f wait with a copy of a message while the socket goes on. Without memory for that, the socket waits too.
func (s *socket) aside(m websocket.Message, f func(websocket.Message)) {
	s.asides <- struct{}{}
	memory := &memlimit.Claim{Of: s.p.memory}
	run := func() {
		defer func() {
			memory.Release()
			<-s.asides
			if v := recover(); v != nil {
				s.panicked(v)
			}
		}()
		f(m)
	}
	if !memory.Take(len(m.Payload)) {
		run()
		return
	}
	m.Payload = bytes.Clone(m.Payload)
	go run()
}

// passNow sends the client a message that the down direction will not flush.
func (s *socket) passNow(m websocket.Message) {
	s.pass(&s.down, m)
	s.flush(&s.down)
}
