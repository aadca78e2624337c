package proxy

import (
	"apiproxy.internal/dataplane/internal/admission"
	"apiproxy.internal/dataplane/internal/downstream"
	"apiproxy.internal/dataplane/internal/downstream/cors"
	"apiproxy.internal/dataplane/internal/outcome"
)

// applyCORS applies proxy.cors. It comes before the caller is identified, because a preflight
// carries no token.
func (p *Proxy) applyCORS(x *exchange) bool {
	// With a body it could be a call that avoids its price.
	hasBody := x.raw.Length != 0 && x.raw.Length != downstream.NoBody
	x.request.Preflight = x.method == outcome.MethodOptions && !hasBody && cors.IsPreflight(x.request.Fields)
	policy := x.snap.CORS
	if policy == nil || (x.socket == socketHandshake && x.isSocketOrigin()) {
		return true
	}
	reason := policy.Refusal(x.request.Fields, policy.IsRebindable(x.raw.Peer, x.raw.TLS))
	if reason != "" {
		return p.refuse(x, *forbidden(reason))
	}
	if x.request.Preflight {
		p.grantPreflight(x)
		return false
	}
	return true
}

func (p *Proxy) grantPreflight(x *exchange) {
	x.plan = nil // It is no request to a provider, and must not count as one that was served.
	x.Destination = admission.Destination{}
	x.status = 204
	x.reply.Begin(x.status)
	x.reply.Lines = cors.AppendPreflight(x.reply.Lines, x.request.Fields)
	p.respond(x, x.session.Buffer())
}
