package proxy

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"time"

	"apiproxy.internal/dataplane/internal/downstream"
	"apiproxy.internal/dataplane/internal/http1"
	"apiproxy.internal/dataplane/internal/outcome"
	"apiproxy.internal/dataplane/internal/protocol/websocket"
	"apiproxy.internal/dataplane/internal/upstream/forward"
	"apiproxy.internal/dataplane/internal/upstream/retry"
)

// socketPart is what an exchange is to a WebSocket.
type socketPart uint8

const (
	noSocket socketPart = iota
	socketHandshake
	socketCall
)

func (s socketPart) String() string { return [...]string{"", "handshake", "call"}[s] }

const protocolField = "sec-websocket-protocol"

var (
	refusalHandshake = refusal{status: 400, kind: outcome.Malformed, close: true,
		detail: "a WebSocket handshake must be an HTTP/1.1 GET without a body, with Connection: upgrade, a Sec-WebSocket-Key and Sec-WebSocket-Version: 13"}
	refusalOrigin = refusal{status: 403, kind: outcome.Forbidden, detail: "the page's origin is not in the provider's websocket.origins"}
	refusalFull   = refusal{status: 429, kind: outcome.RateLimit, retryAfter: int64(time.Second),
		detail: "the cluster has reached websocket.max_connections for this provider"}
	refusalNoShare = refusal{status: 429, kind: outcome.RateLimit, retryAfter: int64(time.Second),
		detail: "no_lease: this node has used its share of websocket.max_connections, and the controller has not given it more"}

	upgradeValue = []byte("websocket")

	errHandshake = errors.New("the 101 response does not match the WebSocket handshake")
)

// offersSocket checks a request that has Upgrade: websocket.
func (x *exchange) offersSocket() *refusal {
	if x.plan == nil || x.plan.WebSocket == nil {
		return &refusalWebSocket
	}
	_, expects := http1.Get(x.request.Fields, "expect")
	if x.method != outcome.MethodGet || string(x.raw.Protocol) != "HTTP/1.1" || expects || (x.raw.Length != 0 && x.raw.Length != downstream.NoBody) ||
		!hasToken(x.request.Fields, "connection", "upgrade") || len(x.field("sec-websocket-key")) != 24 || string(x.field("sec-websocket-version")) != "13" {
		return &refusalHandshake
	}
	x.socket = socketHandshake
	return nil
}

func (x *exchange) field(name string) []byte {
	value, _ := http1.Get(x.request.Fields, name)
	return value
}

func hasToken(fields []http1.Field, name, token string) bool {
	return slices.ContainsFunc(fields, func(f http1.Field) bool { return http1.EqualFold(f.Name, name) && http1.HasToken(f.Value, token) })
}

// splitProtocols gives each subprotocol a field, so that identify takes out only one that is a token.
func (x *exchange) splitProtocols() {
	for i, f := range x.request.Fields {
		if !http1.EqualFold(f.Name, protocolField) {
			continue
		}
		x.request.Fields[i].Value = nil
		for list := f.Value; len(list) > 0; {
			f.Value, list = http1.NextItem(list)
			x.request.Fields = append(x.request.Fields, f)
		}
	}
}

// protocols are the subprotocols that the provider is offered.
func (x *exchange) protocols() (offered []string) {
	for _, f := range x.request.Fields {
		if http1.EqualFold(f.Name, protocolField) && len(f.Value) > 0 {
			offered = append(offered, string(f.Value))
		}
	}
	return offered
}

// originAllowed keeps other sites' pages out: browsers apply no CORS to WebSockets.
func (x *exchange) originAllowed() bool {
	origin, given := http1.Get(x.request.Fields, "origin")
	_, host, _ := bytes.Cut(origin, []byte("://"))
	return !given || (len(host) > 0 && bytes.EqualFold(host, x.field("host"))) || x.isSocketOrigin() || x.snap.CORS.Lists(origin)
}

// isSocketOrigin reports whether the page is in the provider's websocket.origins.
func (x *exchange) isSocketOrigin() bool {
	origin := x.field("origin")
	return slices.ContainsFunc(x.plan.WebSocket.Origins, func(o string) bool { return strings.EqualFold(o, string(origin)) })
}

// handshake is the rest of serve for a WebSocket. Like prepare it reports whether a preview would be sent.
func (p *Proxy) handshake(x *exchange) bool {
	x.turn.Begin(nil, &x.plan.Rules, x.question())
	if !x.originAllowed() {
		return p.refuse(x, refusalOrigin)
	}
	if _, key := x.plan.Handshake(x.Destination); key.Credential == nil {
		return p.refuseWithoutCredential(x, key)
	} else if x.plan.Accounts == nil && key.Disabled(x.now) {
		return p.refuseNoKey(x)
	}
	if r := p.takeSocket(x); r != nil {
		x.ticket.Refund()
		return p.refuse(x, *r)
	}
	defer func() {
		if x.status != 101 {
			p.Sockets.Release(x.plan.Name)
		}
	}()
	x.waited = p.Clock()
	if !p.takeProvider(x) {
		return false
	}
	if x.mode == forPreview {
		return true
	}
	p.forward(x)
	return false
}

// How long a handshake waits for room under max_connections: for a socket that is just closing,
// and for a share that the leader has to take from another node.
const (
	closingPatience = 250 * time.Millisecond
	sharePatience   = 2 * time.Second
)

// takeSocket counts the handshake towards max_connections.
func (p *Proxy) takeSocket(x *exchange) *refusal {
	name, most, began := x.plan.Name, x.plan.WebSocket.MaxConnections, p.Clock()
	for waiting := false; ; waiting = true {
		again, full := p.Sockets.Take(name, most, waiting)
		if again == nil {
			return nil
		}
		r, patience := &refusalNoShare, sharePatience
		if full {
			r, patience = &refusalFull, closingPatience
		}
		if left := patience - time.Duration(p.Clock()-began); left <= 0 || !p.wait(x, again, left) {
			p.Sockets.GiveUp(name)
			x.refusedBy = outcome.PerProvider
			return r
		}
	}
}

// tryHandshake is the attempt of try for a WebSocket.
func (p *Proxy) tryHandshake(x *exchange) {
	if x.isFreeHandshake() {
		x.Meter.MakeFree()
	}
	connected, err := p.shakeHands(x)
	x.answered = err == nil
	if x.answered {
		x.noteStatus(&x.result)
	} else {
		x.result.Outcome = p.failed(x, err, connected)
	}
	p.settle(x, x.result.RequestWritten)
}

// isFreeHandshake is false if an unpriced rule stands for what passes on the socket.
func (x *exchange) isFreeHandshake() bool {
	_, unpriced := x.unpricedRule()
	return x.socket == socketHandshake && !unpriced
}

func (p *Proxy) shakeHands(x *exchange) (connected bool, err error) {
	pool, _ := x.plan.Handshake(x.Destination)
	x.result = retry.Result{Phase: retry.PhaseConnect}
	conn, err := pool.Get(x.plan.Timeouts, x.deadline, true)
	if err != nil {
		return false, err
	}
	x.stream.Open(conn)
	x.watch(conn)
	if p.isRevoked(x) {
		return true, x.cancelRevoked()
	}
	p.makeHandshake(x)
	x.result.Phase = retry.PhaseSend
	_, err = conn.Write(x.head)
	x.result.RequestWritten = conn.Wrote()
	if err != nil {
		return true, err
	}
	x.result.Phase = retry.PhaseRead
	for x.stream.Head.Status = 0; err == nil && x.stream.Head.Status < 200; {
		err = x.stream.Receive(false)
	}
	switch {
	case errors.Is(err, http1.ErrUpgrade):
		x.stream.Whole, x.stream.Head.KeepAlive = true, false
		return true, x.checkUpgrade()
	case err == nil:
		err = x.holdRefusal()
	}
	return true, err
}

// makeHandshake is makeHead for a WebSocket. It offers no extension and accepts no coding, because
// the node has to read what comes back.
func (p *Proxy) makeHandshake(x *exchange) {
	pool, key := x.plan.Handshake(x.Destination)
	fields := slices.DeleteFunc(slices.Clone(x.request.Fields), func(f http1.Field) bool {
		return bytes.HasPrefix(bytes.ToLower(f.Name), []byte("sec-websocket-")) || http1.EqualFold(f.Name, "accept-encoding")
	})
	head := forward.AppendHead(x.head[:0], &forward.Request{
		Method: x.request.Method, Host: pool.Target().Host, BasePath: pool.Target().BasePath, Path: x.request.Path, Query: x.request.Query,
		Fields: fields, BodyLength: noBody, Credential: key.Credential, Filter: key.RequestFields,
		IDHeader: x.plan.IDHeader, RequestID: x.requestID, Via: p.Via(),
	})
	head = append(head[:len(head)-len("\r\n")], "Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: "...)
	head = append(head, x.field("sec-websocket-key")...)
	if offered := x.protocols(); offered != nil {
		head = append(append(head, "\r\nSec-WebSocket-Protocol: "...), strings.Join(offered, ", ")...)
	}
	x.head = append(head, "\r\n\r\n"...)
}

// checkUpgrade follows RFC 6455 §4.1.
func (x *exchange) checkUpgrade() error {
	fields := x.stream.Head.Fields
	accept, _ := http1.Get(fields, "sec-websocket-accept")
	chosen, _ := http1.Get(fields, protocolField)
	extensions, _ := http1.Get(fields, "sec-websocket-extensions")
	if !hasToken(fields, "upgrade", "websocket") || string(accept) != websocket.Accept(x.field("sec-websocket-key")) ||
		len(extensions) > 0 || (len(chosen) > 0 && !slices.Contains(x.protocols(), string(chosen))) {
		return errHandshake
	}
	return nil
}

// holdRefusal reads the body of a refused handshake, which often quotes the URL and so the key. A
// body that cannot be searched for it is left out.
func (x *exchange) holdRefusal() error {
	s := &x.stream
	if !s.Whole {
		if err := s.Hold(x.session.Buffer(), maxBuffered, false, nil); err != nil {
			return err
		}
	}
	n := len(s.Head.Fields)
	s.Head.Fields = slices.DeleteFunc(s.Head.Fields, func(f http1.Field) bool { return http1.EqualFold(f.Name, "content-encoding") })
	if !s.Whole || len(s.Head.Fields) < n {
		s.Held = nil
	}
	s.Held, s.Whole = x.snap.Secrets.Hide(s.Held), true
	return nil
}

// upgrade passes the provider's 101 on, and hands both connections to a socket.
func (p *Proxy) upgrade(x *exchange) {
	session, ok := x.session.(downstream.Upgrader)
	if !ok {
		p.refuse(x, refusalWebSocket)
		return
	}
	x.watch(nil)
	x.writeFields(101, x.clientFields(), func(name []byte) bool { return !http1.EqualFold(name, "sec-websocket-accept") })
	x.reply.Add("Connection", "Upgrade")
	x.reply.Add("Upgrade", "websocket")
	x.reply.Add("Sec-WebSocket-Accept", websocket.Accept(x.field("sec-websocket-key")))
	p.ownHeaders(x)
	session.Upgrade(&x.reply, p.newSocket(x).start)
	x.status = 101
}
