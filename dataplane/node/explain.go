package node

import (
	"encoding/json"
	"io"
	"net"
	"strings"

	"github.com/valyala/fasthttp"

	"apiproxy.internal/shared/explain"
	"apiproxy.internal/shared/wire"
)

// explain answers a controller that asks about requests.
func (n *Node) explain(q wire.Explain) wire.Explained {
	a := wire.Explained{Head: wire.Now()}
	if q.Running {
		a.Running = n.running()
		return a
	}
	if q.Preview == nil {
		a.Requests = n.proxy.Explain(q.RequestID)
		return a
	}
	r, err := n.proxy.Preview(q.Preview)
	if err != nil {
		a.Wrong = err.Error()
		return a
	}
	a.Requests = []explain.Request{*r}
	return a
}

// maxQuestion bounds the body of a question, in bytes.
const maxQuestion = 1 << 20

// serveExplain answers as the API of a controller does. A node knows no tokens, so only its own
// machine may ask.
func (n *Node) serveExplain(ctx *fasthttp.RequestCtx) {
	if !isLocal(ctx) {
		serveProblem(ctx, fasthttp.StatusForbidden, "this endpoint accepts local requests only; from other hosts, use the controller's API with a token")
		return
	}
	if !ctx.IsPost() {
		id := string(ctx.QueryArgs().Peek("request_id"))
		a := explain.Answer{Requests: n.proxy.Explain(id), Silent: []string{}}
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
	r, err := n.proxy.Preview(&q)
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
