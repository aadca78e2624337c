package node

import (
	"bytes"
	"encoding/json"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"apiproxy.internal/dataplane/internal/downstream/fast"
	"apiproxy.internal/dataplane/internal/http1"
	"apiproxy.internal/dataplane/internal/route"
	"apiproxy.internal/shared/explain"
)

// handle serves the main port: the node's own endpoints, and everything else is
// proxied.
func (n *Node) handle(ctx *fasthttp.RequestCtx) {
	if serve := n.endpoint(ctx); serve != nil {
		n.answer(ctx, serve)
		return
	}
	if n.cluster != nil {
		n.cluster.member.Touch()
	}
	fast.Serve(ctx, n.proxy)
}

// handleAdmin serves the admin port, which proxies nothing.
func (n *Node) handleAdmin(ctx *fasthttp.RequestCtx) {
	serve := n.endpoint(ctx)
	if serve == nil {
		serve = n.operatorEndpoint(path(ctx))
	}
	if string(path(ctx)) == explain.Path {
		serve = n.serveExplain
	}
	if string(path(ctx)) == purgePath {
		serve = n.servePurge
	}
	if serve == nil {
		serve = n.serveNotFound
	}
	n.answer(ctx, serve)
}

// endpoint finds what the main port serves itself; nil is none of it.
func (n *Node) endpoint(ctx *fasthttp.RequestCtx) fasthttp.RequestHandler {
	path := path(ctx)
	switch string(path) {
	case "/health", "/health/":
		return n.serveHealth
	case "/ready", "/ready/":
		return n.serveReady
	case "/":
		if ctx.IsOptions() { // as HAProxy checks its servers, if it is told nothing else
			return n.serveReady
		}
	}
	if n.options.AdminListen != "" {
		return nil
	}
	return n.operatorEndpoint(path)
}

// operatorEndpoint finds what an admin port has for itself.
func (n *Node) operatorEndpoint(path []byte) fasthttp.RequestHandler {
	switch string(path) {
	case "/metrics":
		return n.refusingWebPages(n.serveMetrics)
	case "/status":
		return n.refusingWebPages(n.serveStatus)
	case "/circuit-breaker-stats":
		return n.refusingWebPages(n.serveBreakers)
	}
	return nil
}

// path is that of the request as it was sent: nothing is decoded or cleaned, so
// that whoever filters paths in front of the node sees the same one.
func path(ctx *fasthttp.RequestCtx) []byte {
	header := &ctx.Request.Header
	path, _, _ := bytes.Cut(route.OriginForm(header.RequestURI(), header.Host(), ctx.IsTLS()), []byte{'?'})
	return path
}

// strict is what a proxied request has to pass, too: one whose head two parsers
// could read differently must not stay on a connection that others follow on.
func strict(h *fasthttp.RequestHeader) error {
	fields, err := http1.ParseFields(nil, h.RawHeaders())
	if err != nil {
		return err
	}
	return http1.CheckRequest(h.Protocol(), fields)
}

// answer lets an endpoint answer GET and HEAD, and nothing else but HAProxy's check and
// questions about requests. After a body the connection ends, because where that ended is
// fasthttp's word.
func (n *Node) answer(ctx *fasthttp.RequestCtx, serve fasthttp.RequestHandler) {
	ctx.Response.Reset() // the answer gets fasthttp's Date again, see fast.Configure
	header := &ctx.Request.Header
	if length := header.ContentLength(); length != 0 && length != -2 {
		defer ctx.SetConnectionClose()
	}
	if err := strict(header); err != nil {
		serveProblem(ctx, fasthttp.StatusBadRequest, "the request is malformed")
		ctx.SetConnectionClose()
		return
	}
	ctx.Response.Header.Set("Cache-Control", "no-store")
	if at := string(path(ctx)); ctx.IsGet() || ctx.IsHead() || ctx.IsOptions() && at == "/" || ctx.IsPost() && (at == explain.Path || at == purgePath) {
		serve(ctx)
	} else {
		ctx.Response.Header.Set("Allow", "GET, HEAD")
		serveProblem(ctx, fasthttp.StatusMethodNotAllowed, n.withAPIAdvice(ctx, "use GET or HEAD"))
	}
	if n.draining.Load() {
		ctx.SetConnectionClose()
	}
}

// health is the answer of /health and /ready.
type health struct {
	Status      string `json:"status"`
	Node        string `json:"node"`
	Incarnation string `json:"incarnation"` // new at each start: whoever holds an old one knows that it is dead
	Version     string `json:"version"`
}

func (n *Node) serveHealth(ctx *fasthttp.RequestCtx) {
	serveJSON(ctx, health{"ok", n.id, n.incarnation, n.options.Version})
}

// isLeaving reports whether clients should go to other nodes: this one stops, or an operator
// has taken it out of service.
func (n *Node) isLeaving() bool {
	return n.draining.Load() || !n.outOfUse.IsOpen() && n.outOfUse.Left(n.clock()) > 0
}

// Unready says why a balancer should not send requests; empty if it may.
func (n *Node) Unready() string {
	switch {
	case n.isLeaving():
		return "draining"
	case n.snapshot() == nil:
		return "waiting for a configuration from the controller"
	}
	return n.awaitedShares()
}

// serveReady says whether a balancer may send requests.
func (n *Node) serveReady(ctx *fasthttp.RequestCtx) {
	state := health{"ready", n.id, n.incarnation, n.options.Version}
	if why := n.Unready(); why != "" {
		ctx.SetStatusCode(fasthttp.StatusServiceUnavailable)
		state.Status = why
	}
	serveJSON(ctx, state)
}

func (n *Node) serveMetrics(ctx *fasthttp.RequestCtx) {
	if n.traces.tracer.Load() != nil && bytes.Contains(ctx.Request.Header.Peek("Accept"), []byte("application/openmetrics-text")) {
		ctx.SetContentType("application/openmetrics-text; version=1.0.0; charset=utf-8")
		n.metrics.WriteOpenMetrics(ctx)
		return
	}
	ctx.SetContentType("text/plain; version=0.0.4; charset=utf-8")
	n.metrics.WritePrometheus(ctx)
}

func (n *Node) serveStatus(ctx *fasthttp.RequestCtx) {
	if n.cluster != nil && wantsPage(ctx) {
		n.serveStatusNotice(ctx)
		return
	}
	doc := n.Status()
	if n.options.hidesCallers() {
		doc.HideCallers()
	}
	serveJSON(ctx, doc)
}

func (n *Node) serveBreakers(ctx *fasthttp.RequestCtx) {
	type stats struct {
		State     string `json:"state"`
		Failures  int    `json:"failures"`
		Successes int    `json:"successes"`
		SlotsUsed int    `json:"half_open_slots"`
		// The predecessor's words.
		Success     int   `json:"success"`      // the same as successes
		LastFailure int64 `json:"last_failure"` // unix seconds; 0 = none since the start
	}
	all := map[string]stats{}
	now := n.clock()
	for _, p := range n.inForce().Plans {
		b := p.Breaker.Stats(now)
		s := stats{State: b.State.String(), Failures: b.Failures, Successes: b.Successes, SlotsUsed: b.SlotsInUse, Success: b.Successes}
		if at := p.Breaker.LastFailure(); at != 0 {
			s.LastFailure = n.started.Add(time.Duration(at)).Unix()
		}
		all[p.Name] = s
	}
	serveJSON(ctx, all)
}

func (n *Node) serveNotFound(ctx *fasthttp.RequestCtx) {
	detail := "this port serves /health /ready /metrics /status /circuit-breaker-stats /api/v1/explain /api/v1/cache/purge"
	serveProblem(ctx, fasthttp.StatusNotFound, n.withAPIAdvice(ctx, detail))
}

// withAPIAdvice replaces detail if the request was meant for a controller, as those of apiproxy are.
func (n *Node) withAPIAdvice(ctx *fasthttp.RequestCtx, detail string) string {
	at := string(path(ctx))
	switch {
	case !strings.HasPrefix(at, "/api/") || at == explain.Path || at == purgePath:
		return detail
	case n.clustered():
		return "this is a node; use the API of its controller, which is at port 8090 by default"
	}
	return "this is a standalone node, which has no admin API and is configured through its file (--config); edit the file and send the node SIGHUP, or use apiproxy run, which has a controller"
}

// serveProblem writes a problem document (RFC 9457).
func serveProblem(ctx *fasthttp.RequestCtx, code int, detail string) {
	ctx.SetStatusCode(code)
	serveJSON(ctx, struct {
		Type   string `json:"type"`
		Title  string `json:"title"`
		Status int    `json:"status"`
		Detail string `json:"detail"`
	}{"about:blank", fasthttp.StatusMessage(code), code, detail})
	ctx.SetContentType("application/problem+json")
}

func serveJSON(ctx *fasthttp.RequestCtx, v any) {
	ctx.SetContentType("application/json")
	enc := json.NewEncoder(ctx)
	enc.SetEscapeHTML(false)
	_ = enc.Encode(v) // all types here can be encoded, and ctx takes every byte
}
