package httpapi

import (
	"fmt"
	"net/http"
	"reflect"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"apiproxy.internal/controlplane/internal/events"
	"apiproxy.internal/controlplane/internal/httpapi/limitlist"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/status"
)

// The refusals of what publishes a revision.
var publishing = []int{http.StatusPreconditionFailed, http.StatusServiceUnavailable, http.StatusGatewayTimeout, http.StatusInsufficientStorage}

func with(codes []int, more ...int) []int { return append(more, codes...) }

// register adds every route. It is the table of contents of the API.
func (s *Server) register() {
	a := newAPI(s)
	s.registerConfig(a)
	s.registerLimits(a)
	s.registerAccounts(a)
	s.registerBudgets(a)
	s.registerSuspensions(a)
	s.registerCallers(a)
	s.registerUsage(a)
	s.registerNotify(a)
	s.registerCluster(a)
	s.registerExplain(a)
	s.registerProcess(a)
	a.finish()
}

func (s *Server) registerConfig(a *api) {
	whole := a.schemaOf(reflect.TypeFor[config.Document]())
	get := a.operation("get-config", "GET /api/v1/config", "config", "Get the current configuration", http.StatusServiceUnavailable)
	get.Responses["304"] = &huma.Response{Description: "Not modified: the ETag in If-None-Match is current."}
	handle(a, get, s.getConfig)

	put := a.operation("put-config", "PUT /api/v1/config", "config", "Replace the configuration", with(publishing, http.StatusPreconditionRequired)...)
	handle(a, put, s.putConfig)
	a.body(put, true, whole)

	patch := a.operation("patch-config", "PATCH /api/v1/config", "config", "Update the configuration with a JSON merge patch (RFC 7396)", publishing...)
	handle(a, patch, s.patchConfig)
	a.body(patch, true, &huma.Schema{
		Type: huma.TypeObject, AdditionalProperties: true,
		Description: "The parts of the document to change; null removes a field.",
	}, "application/merge-patch+json")

	handle(a, a.operation("adopt-config", "POST /api/v1/config/adopt", "config", "Adopt the newer versions of presets and built-in plans", publishing...), s.adopt)
	handle(a, a.operation("reload-config", "POST /api/v1/config/reload", "config", "Reload the leader's configuration file",
		http.StatusConflict, http.StatusServiceUnavailable, http.StatusGatewayTimeout, http.StatusInsufficientStorage), s.reload)
	handle(a, a.operation("list-revisions", "GET /api/v1/config/revisions", "config", "List configuration revisions with their author, time and reason", http.StatusServiceUnavailable), s.getRevisions)
	handle(a, a.operation("get-revision", "GET /api/v1/config/revisions/{n}", "config", "Get a revision and its configuration", http.StatusNotFound, http.StatusServiceUnavailable), s.getRevision)
	handle(a, a.operation("restore-revision", "POST /api/v1/config/revisions/{n}/restore", "config", "Restore an earlier configuration as a new revision",
		with(publishing, http.StatusNotFound, http.StatusPreconditionRequired)...), s.restore)
}

func (s *Server) registerLimits(a *api) {
	limit, ipLimit := a.schemaOf(reflect.TypeFor[config.Limit]()), a.schemaOf(reflect.TypeFor[config.IPLimit]())
	handle(a, a.operation("get-limits", "GET /api/v1/limits", "limits", "Get the rate limits and the windows of plans", http.StatusServiceUnavailable), s.getLimits)

	global := a.operation("put-global-limit", "PUT /api/v1/limits/global", "limits", "Set the global rate limit", publishing...)
	handle(a, global, s.putGlobal)
	a.body(global, true, limit)

	perIP := a.operation("put-per-ip-limit", "PUT /api/v1/limits/per_ip", "limits", "Set the per-IP rate limit", publishing...)
	handle(a, perIP, s.putPerIP)
	a.body(perIP, true, ipLimit)

	perProvider := a.operation("put-provider-limit", "PUT /api/v1/limits/per_provider/{provider}", "limits", "Set a provider's rate limit", with(publishing, http.StatusNotFound)...)
	handle(a, perProvider, s.putPerProvider)
	a.body(perProvider, true, limit)

	const provider = "/api/v1/limits/per_provider/{provider}"
	known := with(publishing, http.StatusNotFound)
	perUser := a.operation("put-per-user-limit", "PUT "+provider+"/per_user", "limits", "Set each end user's limit", known...)
	handle(a, perUser, s.changePerUser)
	a.body(perUser, true, a.schemaOf(reflect.TypeFor[config.UserLimit]()))

	concurrent := a.operation("put-max-concurrent", "PUT "+provider+"/max_concurrent", "limits", "Set the limit on open requests", known...)
	handle(a, concurrent, s.changeMaxConcurrent)
	a.body(concurrent, true, a.schemaOf(reflect.TypeFor[concurrencyLimit]()))

	handle(a, a.operation("delete-global-limit", "DELETE /api/v1/limits/global", "limits", "Remove the global rate limit", publishing...), s.putGlobal)
	handle(a, a.operation("delete-per-ip-limit", "DELETE /api/v1/limits/per_ip", "limits", "Remove the per-IP rate limit", publishing...), s.putPerIP)
	handle(a, a.operation("delete-provider-limit", "DELETE "+provider, "limits", "Remove a provider's rate limit", known...), s.deletePerProvider)
	handle(a, a.operation("delete-per-user-limit", "DELETE "+provider+"/per_user", "limits", "Remove each end user's limit", known...), s.changePerUser)
	handle(a, a.operation("delete-max-concurrent", "DELETE "+provider+"/max_concurrent", "limits", "Remove the limit on open requests", known...), s.changeMaxConcurrent)

	const window = "/api/v1/limits/per_provider/{provider}/windows/{window}"
	refusals := with(publishing, http.StatusNotFound, http.StatusConflict)
	setWindow := a.operation("put-window", "PUT "+window, "limits", "Set or add a window of a provider's plan", refusals...)
	handle(a, setWindow, s.putWindow)
	a.body(setWindow, true, a.schemaOf(reflect.TypeFor[limitlist.WindowLimit]()))
	handle(a, a.operation("delete-window", "DELETE "+window, "limits", "Remove a window of a provider's plan", refusals...), s.deleteWindow)
}

func (s *Server) registerCluster(a *api) {
	changing := []int{http.StatusNotFound, http.StatusConflict, http.StatusServiceUnavailable, http.StatusGatewayTimeout, http.StatusInsufficientStorage}
	handle(a, a.operation("list-nodes", "GET /api/v1/nodes", "nodes", "List nodes with their state, revision and rate limit shares"), s.getNodes)
	handle(a, a.operation("forget-restored", "POST /api/v1/nodes/forget-restored", "nodes", "Confirm that all nodes in a restored backup are dead and that its usage totals are complete", changing...), s.forgetRestored)
	handle(a, a.operation("confirm-death", "DELETE /api/v1/nodes/{id}", "nodes", "Confirm that a node is dead, so that the other nodes get its share", changing...), s.deleteNode)
	handle(a, a.operation("list-breakers", "GET /api/v1/breakers", "breakers", "List the circuit breakers of providers, and of accounts with their own upstream"), s.getBreakers)

	body := a.schemaOf(reflect.TypeFor[order]())
	trip := a.operation("trip-breaker", "POST /api/v1/breakers/{provider}/trip", "breakers", "Force a circuit breaker open", changing...)
	handle(a, trip, s.trip)
	a.body(trip, false, body)
	reset := a.operation("reset-breaker", "POST /api/v1/breakers/{provider}/reset", "breakers", "Close a circuit breaker and resume automatic operation", changing...)
	handle(a, reset, s.reset)
	a.body(reset, false, body)
	auto := a.operation("auto-breaker", "POST /api/v1/breakers/{provider}/auto", "breakers", "Clear a circuit breaker's manual override, if it has one", changing...)
	handle(a, auto, s.auto)
	a.body(auto, false, body)

	purge := a.operation("purge-cache", "POST /api/v1/cache/purge", "cache", "Purge cached responses on all nodes and wait for completion", http.StatusServiceUnavailable, http.StatusGatewayTimeout, http.StatusInsufficientStorage)
	handle(a, purge, s.purge)
	a.body(purge, true, a.schemaOf(reflect.TypeFor[Purge]()))

	text := &huma.Schema{Type: huma.TypeString}
	stream := a.operation("events", "GET /api/v1/events", "events", "Stream cluster events as server-sent events", http.StatusServiceUnavailable)
	stream.Description = describeEvents()
	stream.Parameters = []*huma.Param{{Name: "Last-Event-ID", In: "header", Schema: text, Description: "The id of the last event that was read."}}
	a.handleRaw(stream, s.serveEvents, map[string]*huma.Schema{"text/event-stream": text})
}

func describeEvents() string {
	var b strings.Builder
	b.WriteString("The data of an event is a JSON object. With Last-Event-ID, the retained later events are replayed first, followed by a comment. A reader that is too slow is disconnected.\n\n")
	for _, k := range events.Kinds {
		fmt.Fprintf(&b, "- `%s`: %s (%s)\n", k.Name, k.Meaning, strings.Join(k.Fields(), ", "))
	}
	return b.String()
}

func (s *Server) registerProcess(a *api) {
	if s.options.Audits != nil {
		handle(a, a.operation("list-audits", "GET "+auditPath, "audit", "List audit log entries", http.StatusUnauthorized), s.getAudits)
	}
	text, object := &huma.Schema{Type: huma.TypeString}, &huma.Schema{Type: huma.TypeObject, AdditionalProperties: true}
	statusDocument := a.schemaOf(reflect.TypeFor[status.Document]())
	show := a.operation("status", "GET /status", "process", "Get the cluster status, as HTML for browsers and JSON otherwise")
	show.Parameters = []*huma.Param{
		{Name: "format", In: "query", Schema: &huma.Schema{Type: huma.TypeString, Enum: []any{"json", "html"}}, Description: "Overrides the Accept header."},
		{Name: "lang", In: "query", Schema: text, Description: "The language of the page, en or zh-CN. Overrides Accept-Language."},
	}
	a.handleRaw(show, s.serveStatus, map[string]*huma.Schema{"application/json": statusDocument, "text/html": text})

	handle(a, a.operation("health", "GET /health", "process", "Liveness check"), s.getHealth)
	handle(a, a.operation("ready", "GET /ready", "process", "Readiness check", http.StatusServiceUnavailable), s.getReady)
	if s.options.Metrics != nil {
		a.handleRaw(a.operation("metrics", "GET /metrics", "process", "Get Prometheus metrics"), s.options.Metrics.ServeHTTP, map[string]*huma.Schema{"text/plain": text})
	}
	a.handleRaw(a.operation("openapi", "GET /openapi.json", "process", "Get the OpenAPI specification"), s.serveSpec, map[string]*huma.Schema{"application/json": object})

	s.routes.HandleFunc("GET /{$}", func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, "/status", http.StatusFound)
	})
	if s.options.Page != nil {
		s.routes.Handle("GET /status/assets/{asset}", compressed(s.options.Page.Assets()))
	}
}

func (s *Server) serveSpec(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write(s.spec()) // the client has gone
}
