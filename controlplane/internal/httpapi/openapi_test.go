package httpapi

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/getkin/kin-openapi/openapi3filter"
	"github.com/getkin/kin-openapi/routers"
	"github.com/getkin/kin-openapi/routers/gorillamux"
)

func openAPI(t *testing.T, s *server) map[string]any {
	t.Helper()
	return s.do(t, "GET", "/openapi.json", "").json(t)
}

// spec is the description, loaded by another library than the one that wrote it.
func spec(t *testing.T, s *server) (*openapi3.T, routers.Router) {
	t.Helper()
	doc, err := openapi3.NewLoader().LoadFromData([]byte(s.do(t, "GET", "/openapi.json", "").body))
	if err != nil {
		t.Fatal(err)
	}
	if err := doc.Validate(context.Background()); err != nil {
		t.Fatalf("the description is not valid: %v", err)
	}
	router, err := gorillamux.NewRouter(doc)
	if err != nil {
		t.Fatal(err)
	}
	return doc, router
}

// planned has every notation of plans and accounts.
const planned = `{
	"plans": {"a": {
		"windows": {"day": {"limit": "1.5M", "per": "day", "at": "06:00", "warn": "80%"}, "short": {"limit": 5000, "per": "10s"}},
		"costs": [{"rpc": "eth_call", "cost": 0.5, "day": "1k", "short": 3}],
		"charge": {"day": {"except": [429, -32601]}},
		"signals": [{"json": {"at": "error.code", "is": [10006, "10006", true]}, "text": {"has": "spent"}, "means": "spent", "until": {"header": "retry-after"}}]
	}},
	"accounts": {"shared": {"plan": "alchemy-free", "renews": {"day": 15}, "keys": [{"value_env": "A_KEY"}]}},
	"providers": {"p": {"upstream": "https://example.org", "auth": {"type": "header", "header": "x-key"}, "plan": "a", "accounts": {
		"own": {"keys": [{"name": "k", "value_env": "B_KEY"}], "usage": {"url": "https://example.org/key", "window": "day", "used": "n"}}, "other": {"use": "shared"}}}}
}`

// Every answer is as the description says, and every request that we take is one
// that it allows.
func TestAnswersAreAsDescribed(t *testing.T) {
	s := start(t, nil)
	doc, router := spec(t, s)
	openapi3filter.RegisterBodyDecoder("text/html", openapi3filter.PlainBodyDecoder)
	t.Cleanup(func() { openapi3filter.UnregisterBodyDecoder("text/html") })
	seen := map[string]map[int]bool{}
	for _, call := range []struct {
		method, path, body string
		head               []string
	}{
		{"GET", "/api/v1/config", "", nil},
		{"GET", "/api/v1/config", "", []string{`If-None-Match: "1"`}},
		{"PUT", "/api/v1/config", string(s.revisions[0].Config.JSON()), []string{`If-Match: "1"`}},
		{"PUT", "/api/v1/config?wait=1s", oneProvider, []string{`If-Match: "2"`}},
		{"PUT", "/api/v1/config?dry_run=true", `{}`, []string{`If-Match: *`}},
		{"PUT", "/api/v1/config", planned, []string{`If-Match: *`}},
		{"GET", "/api/v1/config", "", nil},
		{"GET", "/api/v1/limits", "", nil},
		{"PUT", "/api/v1/limits/per_provider/p/windows/week?account=own", `{"limit":"1M"}`, nil},
		{"DELETE", "/api/v1/limits/per_provider/p/windows/week?account=own", "", nil},
		{"PUT", "/api/v1/limits/per_provider/p/per_user", `{"rate":"5/h","burst":2}`, nil},
		{"PUT", "/api/v1/limits/per_provider/p/max_concurrent", `{"limit":5}`, nil},
		{"DELETE", "/api/v1/limits/per_provider/p/per_user", "", nil},
		{"DELETE", "/api/v1/limits/per_provider/p/max_concurrent", "", nil},
		{"DELETE", "/api/v1/limits/per_provider/p", "", nil},
		{"DELETE", "/api/v1/limits/global", "", nil},
		{"DELETE", "/api/v1/limits/per_ip", "", nil},
		{"DELETE", "/api/v1/limits/per_provider/p/windows/x", "", nil},
		{"PUT", "/api/v1/config", `{}`, []string{`If-Match: *`}},
		{"PUT", "/api/v1/config", `{}`, []string{`If-Match: "1"`}},
		{"PUT", "/api/v1/config", `{}`, nil},
		{"PUT", "/api/v1/config", `{"x":1,"server":{"max_in_flight":0}}`, []string{`If-Match: *`}},
		{"PATCH", "/api/v1/config", `{"server":{"max_in_flight":7}}`, nil},
		{"PATCH", "/api/v1/config", `{}`, nil},
		{"GET", "/api/v1/config/revisions", "", nil},
		{"GET", "/api/v1/config/revisions/1", "", nil},
		{"GET", "/api/v1/config/revisions/99", "", nil},
		{"POST", "/api/v1/config/revisions/1/restore?wait=1s", "", []string{`If-Match: *`}},
		{"POST", "/api/v1/config/revisions/1/restore", "", nil},
		{"POST", "/api/v1/config/reload", "", nil},
		{"POST", "/api/v1/config/adopt", "", nil},
		{"POST", "/api/v1/config/adopt?name=nothing", "", nil},
		{"GET", "/api/v1/limits", "", nil},
		{"PUT", "/api/v1/limits/global?wait=1s", `{"rate":5,"burst":5}`, nil},
		{"PUT", "/api/v1/limits/global", `{"rate":5}`, []string{"Authorization:"}},
		{"PUT", "/api/v1/limits/global", `{"rate":5}`, []string{"Origin: https://evil.example"}},
		{"PUT", "/api/v1/limits/per_ip?dry_run=true", `{"rate":"5/m","ipv6_prefix":48}`, nil},
		{"PUT", "/api/v1/limits/per_provider/zerion", `{"rate":0.5}`, nil},
		{"PUT", "/api/v1/limits/per_provider/zerion", `{"rate":0.5}`, nil},
		{"PUT", "/api/v1/limits/per_provider/x", `{"rate":0.5}`, nil},
		{"GET", "/api/v1/accounts", "", nil},
		{"GET", "/api/v1/budgets", "", nil},
		{"PUT", "/api/v1/budgets/checkout/zerion/windows/day/used", `{"used":0}`, nil},
		{"PUT", "/api/v1/accounts/alchemy/main/windows/month/used?wait=1s", `{"used":"1.5M"}`, nil},
		{"PUT", "/api/v1/accounts/alchemy/main/windows/month/used", `{"used":-1}`, nil},
		{"PUT", "/api/v1/accounts/alchemy/x/windows/month/used", `{"used":0}`, nil},
		{"POST", "/api/v1/accounts/alchemy/main/pause?wait=1s", `{"ttl":"1h"}`, nil},
		{"POST", "/api/v1/accounts/alchemy/main/resume", "", nil},
		{"POST", "/api/v1/accounts/alchemy/main/keys/a/disable", `{}`, nil},
		{"POST", "/api/v1/accounts/alchemy/main/keys/a/enable", `{}`, nil},
		{"POST", checkout, "", nil},
		{"POST", checkout + "/tokens", "", nil},
		{"POST", checkout + "/disable", "", nil},
		{"POST", checkout + "/tokens/1/disable", "", nil},
		{"GET", callersPath, "", nil},
		{"POST", checkout + "/enable", "", nil},
		{"POST", checkout + "/tokens/1/enable", "", nil},
		{"DELETE", checkout + "/tokens/1", "", nil},
		{"DELETE", checkout, "", nil},
		{"POST", "/api/v1/notify/test", "", nil},
		{"GET", "/api/v1/usage", "", nil},
		{"GET", "/api/v1/usage?by=cost&from=2026-01-31&to=2026-02-28", "", nil},
		{"GET", "/api/v1/usage?format=csv", "", nil},
		{"GET", "/api/v1/usage?from=31.1.2026&by=week", "", nil},
		{"GET", "/api/v1/explain?request_id=known", "", nil},
		{"GET", "/api/v1/explain?request_id=other", "", nil},
		{"POST", "/api/v1/explain", `{"target":"/zerion/a","method":"POST","fields":["A: b"],"from":"192.0.2.1"}`, nil},
		{"POST", "/api/v1/explain", `{"target":"/zerion/a","node":"n9"}`, nil},
		{"GET", "/api/v1/nodes", "", nil},
		{"POST", "/api/v1/nodes/n1/drain?wait=1s", `{"ttl":"1h"}`, nil},
		{"POST", "/api/v1/nodes/n1/resume", "", nil},
		{"DELETE", "/api/v1/nodes/n2", "", nil},
		{"POST", "/api/v1/nodes/forget-restored", "", nil},
		{"DELETE", "/api/v1/nodes/n1", "", nil},
		{"DELETE", "/api/v1/nodes/x", "", nil},
		{"POST", "/api/v1/breakers/zerion/trip", `{"reason":"r","ttl":"10m"}`, nil},
		{"POST", "/api/v1/breakers/alchemy/trip", `{}`, nil},
		{"GET", "/api/v1/breakers", "", nil},
		{"POST", "/api/v1/breakers/zerion/reset", `{}`, nil},
		{"POST", "/api/v1/breakers/zerion/auto", ``, nil},
		{"POST", "/api/v1/breakers/x/auto", ``, nil},
		{"POST", "/api/v1/cache/purge?wait=1s", `{"provider":"zerion","prefix":"/zerion/v1/"}`, nil},
		{"POST", "/api/v1/cache/purge", `{}`, nil},
		{"GET", "/status", "", nil},
		{"GET", "/status?format=html", "", nil},
		{"GET", "/health", "", nil},
		{"GET", "/ready", "", nil},
		{"GET", "/metrics", "", nil},
		{"GET", "/openapi.json", "", nil},
	} {
		got := s.do(t, call.method, call.path, call.body, call.head...)
		name := call.method + " " + call.path + " " + call.body
		request, _ := http.NewRequest(call.method, "http://localhost"+call.path, strings.NewReader(call.body))
		for _, line := range call.head {
			key, value, _ := strings.Cut(line, ":")
			request.Header.Set(key, strings.TrimSpace(value))
		}
		if call.body != "" {
			request.Header.Set("Content-Type", "application/json")
		}
		route, params, err := router.FindRoute(request)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		in := &openapi3filter.RequestValidationInput{
			Request: request, PathParams: params, Route: route,
			Options: &openapi3filter.Options{AuthenticationFunc: openapi3filter.NoopAuthenticationFunc, IncludeResponseStatus: true, MultiError: true},
		}
		if got.status < 300 {
			if err := openapi3filter.ValidateRequest(context.Background(), in); err != nil {
				t.Errorf("%s is taken, but not described: %v", name, err)
			}
		}
		err = openapi3filter.ValidateResponse(context.Background(), &openapi3filter.ResponseValidationInput{
			RequestValidationInput: in, Status: got.status, Header: got.header, Body: io.NopCloser(strings.NewReader(got.body)), Options: in.Options,
		})
		if err != nil {
			t.Errorf("%s: the answer %d %s is not as described: %v", name, got.status, got.body, err)
		}
		id := route.Operation.OperationID
		if seen[id] == nil {
			seen[id] = map[int]bool{}
		}
		seen[id][got.status] = true
	}
	for path, item := range doc.Paths.Map() {
		for method, op := range item.Operations() {
			if !seen[op.OperationID][200] && op.OperationID != "events" { // a stream has no end to wait for
				t.Errorf("%s %s was not tried with success", method, path)
			}
		}
	}
}

// What the description refuses, the API does too: a client that was generated
// from it meets no surprise.
func TestDescriptionIsStrict(t *testing.T) {
	s := start(t, nil)
	doc, _ := spec(t, s)
	schemas := doc.Components.Schemas
	for _, row := range []struct{ schema, value string }{
		{"ConfigDocument", `{"x":1}`},
		{"ConfigDocument", `{"server":{"max_in_flight":0}}`},
		{"ConfigDocument", `{"circuit_breaker":{"timeout":30}}`},
		{"ConfigDocument", `{"providers":{"a":{"cache_mode":"always"}}}`},
		{"ConfigDocument", `{"providers":{"a":{"auth":{"type":"magic"}}}}`},
		{"ConfigDocument", `{"plans":{"a":{"windows":{"w":{"limit":1,"per":60}}}}}`},
		{"ConfigDocument", `{"plans":{"a":{"windows":{"w":{"limit":"many","per":"day"}}}}}`},
		{"ConfigDocument", `{"plans":{"a":{"costs":[{"rpc":"a","cost":1,"day":"much"}]}}}`},
		{"ConfigDocument", `{"accounts":{"a":{"keys":[{"value":"secret"}]}}}`},
		{"ConfigLimit", `{"burst":1}`},
		{"ConfigLimit", `{"rate":-1}`},
		{"ConfigLimit", `{"rate":"5 per minute"}`},
		{"Order", `{"why":"x"}`},
		{"Purge", `{"key":"x"}`},
	} {
		if schemas[row.schema] == nil {
			t.Errorf("there is no schema %s", row.schema)
			continue
		}
		var value any
		_ = json.Unmarshal([]byte(row.value), &value)
		if err := schemas[row.schema].Value.VisitJSON(value, openapi3.EnableJSONSchema2020()); err == nil {
			t.Errorf("%s takes %s", row.schema, row.value)
		}
	}
}

// The description is the same for every build and every start, so that it can be
// compared.
func TestDescriptionIsStable(t *testing.T) {
	first := s0(t, "1")
	for range 3 {
		if !bytes.Equal(first, s0(t, "2")) {
			t.Fatal("the description changes")
		}
	}
}

func s0(t *testing.T, version string) []byte {
	return start(t, func(o *Options) { o.Version = version }).api.spec()
}
