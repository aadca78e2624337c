package respond

import (
	"net"

	"apiproxy.internal/dataplane/internal/codec/http1"
	"apiproxy.internal/dataplane/internal/codec/websocket"
	"apiproxy.internal/dataplane/internal/downstream"
)

// WriteUpgrade makes the head of the response to an accepted WebSocket handshake.
func (x *Responder) WriteUpgrade() {
	x.writeFields(101, x.clientFields(), func(name []byte) bool { return !http1.EqualFold(name, "sec-websocket-accept") })
	x.reply.Add("Connection", "Upgrade")
	x.reply.Add("Upgrade", "websocket")
	x.reply.Add("Sec-WebSocket-Accept", websocket.Accept(x.in.Field("sec-websocket-key")))
	x.ownHeaders()
}

// Upgrade sends that head, and hands the caller's connection to relay.
func (x *Responder) Upgrade(session downstream.Upgrader, relay func(client net.Conn, early []byte)) {
	session.Upgrade(&x.reply, relay)
	x.Status = 101
}

// AwaitCall keeps the request of a WebSocket message open until EndCall.
func (x *Responder) AwaitCall() { x.Streaming = true }

// EndCall records the response that the socket has relayed. Without one the log has the status 202.
func (x *Responder) EndCall(response []byte) {
	x.Streaming = false
	x.Status = 202
	if response != nil {
		x.Status = 200
		x.BytesOut = int64(len(response))
	}
}
