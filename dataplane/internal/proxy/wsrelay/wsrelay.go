// Package wsrelay serves WebSockets after their handshake. Each call and each pushed message is a
// request of its own to the limits, the rules and the log.
package wsrelay

import (
	"net"

	"apiproxy.internal/dataplane/internal/cache/turn"
	"apiproxy.internal/dataplane/internal/downstream"
	"apiproxy.internal/dataplane/internal/proxy/dispatch"
	"apiproxy.internal/dataplane/internal/proxy/env"
	"apiproxy.internal/dataplane/internal/proxy/inbound"
	"apiproxy.internal/dataplane/internal/proxy/lookup"
	"apiproxy.internal/dataplane/internal/proxy/respond"
	"apiproxy.internal/dataplane/internal/sys/memlimit"
)

// Relay has the WebSockets of a node.
type Relay struct {
	*options
	memory  *memlimit.Memory
	begin   func(downstream.Session, inbound.Mode) *Exchange
	sockets sockets
}

type options = env.Options

// Exchange is one request of the proxy: a handshake, a call or a pushed message.
type Exchange struct {
	Stages
	In     *inbound.Request
	Up     *dispatch.Dispatcher
	Out    *respond.Responder
	Lookup *lookup.Lookup
	Turn   *turn.Turn
}

// Stages are those of the request path that a message passes too.
type Stages interface {
	// Serve runs the whole path, with End.
	Serve()
	TakeFairness() bool
	QueuePerIP(arrived int64) bool
	QueueFirst() bool
	// End recovers from a panic, so it must be deferred directly.
	End()
	Finish()
}

// New makes a Relay. begin starts a request.
func New(o *env.Options, memory *memlimit.Memory, begin func(downstream.Session, inbound.Mode) *Exchange) *Relay {
	return &Relay{options: o, memory: memory, begin: begin}
}

// Accept takes over a handshake that the provider has accepted. The result starts the socket.
func (p *Relay) Accept(x *Exchange) func(client net.Conn, early []byte) { return p.newSocket(x).start }
