package endpoints

import (
	"encoding/json"
	"io"
	"net"
	"strings"

	"github.com/valyala/fasthttp"

	"apiproxy.internal/shared/explain"
)

// maxQuestion bounds the body of a question, in bytes.
const maxQuestion = 1 << 20

// serveExplain answers as the API of a controller does. A node knows no tokens, so only its own
// machine may ask.
func (h *Handler) serveExplain(ctx *fasthttp.RequestCtx) {
	if !isLocal(ctx) {
		serveProblem(ctx, fasthttp.StatusForbidden, "this endpoint accepts local requests only; from other hosts, use the controller's API with a token")
		return
	}
	if !ctx.IsPost() {
		id := string(ctx.QueryArgs().Peek("request_id"))
		a := explain.Answer{Requests: h.Proxy.Explain(id), Silent: []string{}}
		if len(a.Requests) == 0 {
			serveProblem(ctx, fasthttp.StatusNotFound, explain.Forgotten(id, nil))
			return
		}
		for i := range a.Requests {
			a.Requests[i].Words()
		}
		serveJSON(ctx, a)
		return
	}
	body := ctx.RequestBodyStream()
	if body == nil {
		body = strings.NewReader("")
	}
	var q explain.Question
	if err := json.NewDecoder(io.LimitReader(body, maxQuestion)).Decode(&q); err != nil {
		serveProblem(ctx, fasthttp.StatusBadRequest, "the body does not describe a request to explain: "+err.Error()+`; write {"target": "/zerion/v1/chains"}`)
		return
	}
	r, err := h.Proxy.Preview(&q)
	if err != nil {
		serveProblem(ctx, fasthttp.StatusBadRequest, err.Error())
		return
	}
	r.Words()
	serveJSON(ctx, r)
}

// isLocal reports whether a request was made on this machine, and not by a page in a browser
// or for somebody else.
func isLocal(ctx *fasthttp.RequestCtx) bool {
	for _, name := range []string{"Forwarded", "X-Forwarded-For", "X-Real-Ip", "Origin", "Sec-Fetch-Site"} {
		if len(ctx.Request.Header.Peek(name)) > 0 {
			return false
		}
	}
	peer, ok := ctx.RemoteAddr().(*net.TCPAddr)
	return ok && peer.IP.IsLoopback()
}
