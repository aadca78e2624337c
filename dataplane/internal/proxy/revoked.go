package proxy

import (
	"errors"
	"net"
	"time"

	"apiproxy.internal/dataplane/internal/outcome"
)

// revocationInterval is how often a request that waits for quota looks whether its caller is revoked.
const revocationInterval = time.Second

var (
	errRevoked = errors.New("proxy: the caller was disabled or removed")

	refusalRevoked = refusal{status: 401, kind: outcome.Unauthorized, detail: "an operator has disabled or removed this caller or its token while the request waited"}
)

// isRevoked reports whether the request's caller or token was disabled or removed since it arrived.
func (p *Proxy) isRevoked(x *exchange) bool {
	if x.caller == nil {
		return false
	}
	snap, now := p.Snapshot(), p.Clock()
	for _, who := range x.tokens.Found {
		if who.IsDisabled(now) || snap != x.snap && snap.Revokes(who, x.client, now) {
			return true
		}
	}
	return false
}

// cancelRevoked ends an attempt that has its connection and has sent nothing. Like a failed body,
// that is the caller's doing, so it is neither retried nor held against the upstream.
func (x *exchange) cancelRevoked() error {
	x.failedBody = errRevoked
	x.stream.Conn.Cancel()
	return net.ErrClosed
}

// refuseRevoked ends a request that has sent nothing, and gives back its tokens of per_ip and global.
func (p *Proxy) refuseRevoked(x *exchange) bool {
	x.ticket.Refund()
	return p.refuse(x, refusalRevoked)
}
