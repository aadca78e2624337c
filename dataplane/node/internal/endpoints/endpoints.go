// Package endpoints serves a node's own paths, such as /ready and /metrics.
//
// The main port always has /health and /ready. It has /metrics, /status and /circuit-breaker-stats
// unless there is an admin port, but not for strangers.
// Only an admin port explains requests and purges the cache.
package endpoints

import (
	"bytes"
	"encoding/json"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"apiproxy.internal/dataplane/internal/codec/http1"
	"apiproxy.internal/dataplane/internal/downstream/route"
	"apiproxy.internal/dataplane/internal/proxy"
	"apiproxy.internal/dataplane/internal/snapshot"
	"apiproxy.internal/dataplane/internal/telemetry/metrics"
	"apiproxy.internal/dataplane/internal/telemetry/tracing"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/explain"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/wire"
)

// Handler serves the endpoints of both ports. Its fields must not change once it is in use.
type Handler struct {
	NodeID, Incarnation, Version string
	Started                      time.Time // when Clock was 0
	Clock                        func() int64

	HasAdminPort, HidesCallers, RefusesWebPages, HasOpenReads bool

	Proxy   *proxy.Proxy
	Metrics *metrics.Node
	Traces  *tracing.Output

	Snapshot   func() *snapshot.Snapshot // returns nil before the first configuration of a cluster
	Status     func() status.Document
	Unready    func() (reason string)
	IsStopping func() bool
	IsLed      func() bool // nil for a standalone node
	Purge      func(wire.Purge) (entries int)
	SetUsed    func(config.Window, config.Units) error
}

func (h *Handler) clustered() bool { return h.IsLed != nil }

// ServeMain serves a request to the main port, and reports false if it is for the proxy instead.
func (h *Handler) ServeMain(ctx *fasthttp.RequestCtx) bool {
	serve := h.endpoint(ctx)
	if serve != nil {
		h.answer(ctx, serve)
	}
	return serve != nil
}

// EquipAdmin gives a server the endpoints and nothing of the proxy.
func (h *Handler) EquipAdmin(s *fasthttp.Server) {
	s.Handler = h.handleAdmin
	s.ExpectHandler = func(ctx *fasthttp.RequestCtx) int {
		h.handleAdmin(ctx)
		return ctx.Response.StatusCode()
	}
}

// handleAdmin serves the admin port, which proxies nothing.
func (h *Handler) handleAdmin(ctx *fasthttp.RequestCtx) {
	serve := h.endpoint(ctx)
	if serve == nil {
		serve = h.operatorEndpoint(path(ctx))
	}
	if string(path(ctx)) == explain.Path {
		serve = h.serveExplain
	}
	if string(path(ctx)) == purgePath {
		serve = h.servePurge
	}
	if usedPath.Match(path(ctx)) {
		serve = h.serveUsed
	}
	if serve == nil {
		serve = h.serveNotFound
	}
	h.answer(ctx, serve)
}

// endpoint finds what the main port serves itself; nil is none of it.
func (h *Handler) endpoint(ctx *fasthttp.RequestCtx) fasthttp.RequestHandler {
	path := path(ctx)
	switch string(path) {
	case "/health", "/health/":
		return h.serveHealth
	case "/ready", "/ready/":
		return h.serveReady
	case "/":
		if ctx.IsOptions() { // as HAProxy checks its servers, if it is told nothing else
			return h.serveReady
		}
	}
	if h.HasAdminPort {
		return nil
	}
	return h.refusingStrangers(h.operatorEndpoint(path))
}

// operatorEndpoint finds what an admin port has for itself.
func (h *Handler) operatorEndpoint(path []byte) fasthttp.RequestHandler {
	switch string(path) {
	case "/metrics":
		return h.refusingWebPages(h.serveMetrics)
	case "/status":
		return h.refusingWebPages(h.serveStatus)
	case "/circuit-breaker-stats":
		return h.refusingWebPages(h.serveBreakers)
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
func (h *Handler) answer(ctx *fasthttp.RequestCtx, serve fasthttp.RequestHandler) {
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
	if at := string(path(ctx)); ctx.IsGet() || ctx.IsHead() || (ctx.IsOptions() && at == "/") || (ctx.IsPost() && (at == explain.Path || at == purgePath)) || (ctx.IsPut() && usedPath.MatchString(at)) {
		serve(ctx)
	} else {
		ctx.Response.Header.Set("Allow", "GET, HEAD")
		serveProblem(ctx, fasthttp.StatusMethodNotAllowed, h.withAPIAdvice(ctx, "use GET or HEAD"))
	}
	if h.IsStopping() {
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

func (h *Handler) serveHealth(ctx *fasthttp.RequestCtx) {
	serveJSON(ctx, health{"ok", h.NodeID, h.Incarnation, h.Version})
}

// serveReady says whether a balancer may send requests.
func (h *Handler) serveReady(ctx *fasthttp.RequestCtx) {
	state := health{"ready", h.NodeID, h.Incarnation, h.Version}
	if why := h.Unready(); why != "" {
		ctx.SetStatusCode(fasthttp.StatusServiceUnavailable)
		state.Status = why
	}
	serveJSON(ctx, state)
}

func (h *Handler) serveMetrics(ctx *fasthttp.RequestCtx) {
	if h.Traces.Tracer() != nil && bytes.Contains(ctx.Request.Header.Peek("Accept"), []byte("application/openmetrics-text")) {
		ctx.SetContentType("application/openmetrics-text; version=1.0.0; charset=utf-8")
		h.Metrics.WriteOpenMetrics(ctx)
		return
	}
	ctx.SetContentType("text/plain; version=0.0.4; charset=utf-8")
	h.Metrics.WritePrometheus(ctx)
}

func (h *Handler) serveStatus(ctx *fasthttp.RequestCtx) {
	if h.clustered() && wantsPage(ctx) {
		h.serveStatusNotice(ctx)
		return
	}
	doc := h.Status()
	if h.HidesCallers {
		doc.HideCallers()
	}
	serveJSON(ctx, doc)
}

func (h *Handler) serveBreakers(ctx *fasthttp.RequestCtx) {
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
	now := h.Clock()
	var plans []*snapshot.Plan
	if snap := h.Snapshot(); snap != nil {
		plans = snap.Plans
	}
	for _, p := range plans {
		b := p.Breaker.Stats(now)
		s := stats{State: b.State.String(), Failures: b.Failures, Successes: b.Successes, SlotsUsed: b.SlotsInUse, Success: b.Successes}
		if at := p.Breaker.LastFailure(); at != 0 {
			s.LastFailure = h.Started.Add(time.Duration(at)).Unix()
		}
		all[p.Name] = s
	}
	serveJSON(ctx, all)
}

func (h *Handler) serveNotFound(ctx *fasthttp.RequestCtx) {
	detail := "this port serves /health /ready /metrics /status /circuit-breaker-stats /api/v1/explain /api/v1/cache/purge"
	serveProblem(ctx, fasthttp.StatusNotFound, h.withAPIAdvice(ctx, detail))
}

// withAPIAdvice replaces detail if the request was meant for a controller, as those of apiproxy are.
func (h *Handler) withAPIAdvice(ctx *fasthttp.RequestCtx, detail string) string {
	at := string(path(ctx))
	switch {
	case !strings.HasPrefix(at, "/api/") || at == explain.Path || at == purgePath:
		return detail
	case h.clustered():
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
