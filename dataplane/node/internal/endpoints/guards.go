package endpoints

import (
	"net/netip"

	"github.com/valyala/fasthttp"

	"apiproxy.internal/dataplane/internal/codec/http1"
	"apiproxy.internal/dataplane/internal/downstream/clientaddr"
	"apiproxy.internal/dataplane/internal/downstream/cors"
)

const pagesRefused = "this port shows the status and the metrics only to the node's own machine, and to whoever may use the proxy " +
	"without a token; give them a port of their own with --admin-listen"

// refusingStrangers guards a page of the main port. serve may be nil.
func (h *Handler) refusingStrangers(serve fasthttp.RequestHandler) fasthttp.RequestHandler {
	if serve == nil || h.HasOpenReads {
		return serve
	}
	return func(ctx *fasthttp.RequestCtx) {
		if h.showsPages(ctx) {
			serve(ctx)
		} else {
			serveProblem(ctx, fasthttp.StatusForbidden, pagesRefused)
		}
	}
}

func (h *Handler) showsPages(ctx *fasthttp.RequestCtx) bool {
	peer, _ := netip.AddrFromSlice(ctx.RemoteIP())
	fields, _ := http1.ParseFields(nil, ctx.Request.Header.RawHeaders()) // A malformed head was refused before.
	snap := h.Snapshot()
	if snap == nil {
		return clientaddr.IsLocal(peer, fields)
	}
	return snap.ShowsPages(snap.ClientOf(peer, fields), h.Clock())
}

// refusingWebPages keeps a page from reading an endpoint under a name that its owner has pointed at
// this machine (DNS rebinding).
func (h *Handler) refusingWebPages(serve fasthttp.RequestHandler) fasthttp.RequestHandler {
	if !h.RefusesWebPages {
		return serve
	}
	return func(ctx *fasthttp.RequestCtx) {
		policy := cors.New(nil)
		if snap := h.Snapshot(); snap != nil {
			policy = snap.CORS
		}
		fields, _ := http1.ParseFields(nil, ctx.Request.Header.RawHeaders()) // A malformed head was refused before.
		if reason := policy.HostRefusal(fields); reason != "" && !ctx.IsTLS() {
			serveProblem(ctx, fasthttp.StatusForbidden, reason)
			return
		}
		serve(ctx)
	}
}
