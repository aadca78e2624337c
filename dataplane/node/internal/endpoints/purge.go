package endpoints

import (
	"io"

	"github.com/valyala/fasthttp"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/wire"
)

// purgePath is that of the controller's API, so that the same command works at both.
const purgePath = "/api/v1/cache/purge"

// maxPurge bounds the body of a purge, in bytes.
const maxPurge = 16 << 10

// purgeRequest and purgeResult are as in the controller's API.
type purgeRequest struct {
	Provider string `json:"provider"`
	Prefix   string `json:"prefix"`
	Exact    string `json:"exact"`
}

type purgeResult struct {
	Nodes        int `json:"nodes"`
	Acknowledged int `json:"acknowledged"`
	Entries      int `json:"entries"`
}

// servePurge purges the cache of a standalone node. A node knows no tokens, so only its own machine
// may ask.
func (h *Handler) servePurge(ctx *fasthttp.RequestCtx) {
	switch {
	case !ctx.IsPost():
		ctx.Response.Header.Set("Allow", "POST")
		serveProblem(ctx, fasthttp.StatusMethodNotAllowed, "use POST")
		return
	case !isLocal(ctx):
		serveProblem(ctx, fasthttp.StatusForbidden, "a node accepts cache purges from its own host only")
		return
	case h.clustered():
		serveProblem(ctx, fasthttp.StatusConflict, "this node is part of a cluster and would get the entries back; send the purge to the controller")
		return
	}
	p, err := h.readPurge(ctx.RequestBodyStream())
	if err != nil {
		serveProblem(ctx, fasthttp.StatusUnprocessableEntity, err.Error())
		return
	}
	serveJSON(ctx, purgeResult{Nodes: 1, Acknowledged: 1, Entries: h.Purge(p)})
}

func (h *Handler) readPurge(body io.Reader) (wire.Purge, error) {
	var r purgeRequest
	if body != nil {
		text, err := io.ReadAll(io.LimitReader(body, maxPurge))
		if err != nil {
			return wire.Purge{}, err
		}
		if err := config.Decode(text, "", &r); err != nil {
			return wire.Purge{}, err
		}
	}
	if problems := h.Snapshot().Document.CheckPurge(r.Provider, r.Prefix, r.Exact); len(problems) > 0 {
		return wire.Purge{}, config.Problems(problems)
	}
	return wire.Purge{Provider: r.Provider, Prefix: r.Prefix, Exact: r.Exact}, nil
}
