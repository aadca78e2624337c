package access

import (
	"cmp"
	"encoding/json"
	"strings"
	"testing"

	"apiproxy.internal/dataplane/internal/codec/http1"
	"apiproxy.internal/dataplane/internal/metering"
	"apiproxy.internal/shared/config"
)

// policyOf compiles the settings of a caller at the provider api, whose plan has these costs.
func policyOf(t testing.TB, settings, costs string) Policy {
	t.Helper()
	doc, _, err := config.Parse([]byte(`
providers: {api: {upstream: "http://127.0.0.1:1", protocol: jsonrpc, plan: p}}
plans: {p: {windows: {day: {limit: 100, per: day}}, costs: [` + costs + `]}}
callers: {shop: {` + settings + `}}`))
	if err != nil {
		t.Fatal(err)
	}
	return append(Restrictions("shop", doc.Callers["shop"], "api"), Unpriced(doc.ProviderAccounts("api"))...)
}

// decide takes a head as "METHOD TARGET|Name: value|...".
func decide(p Policy, head, body string, content Content) string {
	lines := strings.Split(head, "|")
	method, target, _ := strings.Cut(lines[0], " ")
	path, query, _ := strings.Cut(target, "?")
	q := metering.Request{Method: []byte(method), Path: []byte(path), Query: []byte(query)}
	for _, line := range lines[1:] {
		name, value, _ := strings.Cut(line, ": ")
		q.Fields = append(q.Fields, http1.Field{Name: []byte(name), Value: []byte(value)})
	}
	pending, denial := p.Check(&q, content)
	return cmp.Or(denial, pending.Body([]byte(body), q.Fields, nil), p.Form(&q, content, []byte(body), nil), &Denial{}).Reason
}

const (
	passes     = ""
	denied     = "denies"
	notAllowed = "no rule of callers.shop.allow.api"
	unreadable = "cannot be checked"
	isUnpriced = "allow_unpriced: true"
)

const (
	asForm      = "|Content-Type: application/x-www-form-urlencoded; charset=UTF-8"
	asMultipart = "|Content-Type: multipart/form-data; boundary=B"
)

func onePart(disposition, value string) string {
	return "--B\r\nContent-Disposition: form-data; " + disposition + "\r\n\r\n" + value + "\r\n--B--\r\n"
}

func batchWith(model string) string {
	return `{"model":"small","requests":[{"params":{"model":"small"}},{"custom_id":"b","params":{"model":"` + model + `"}}]}`
}

func TestDecisions(t *testing.T) {
	t.Parallel()
	type request struct{ head, body, want string }
	for name, c := range map[string]struct {
		settings, costs string
		content         Content
		requests        []request
	}{
		"deny by method and path": {settings: "deny: {api: [{http_method: DELETE, path: /files/*}, {path: /admin}]}", requests: []request{
			{"GET /files/1", "", passes},
			{"DELETE /other/1", "", passes},
			{"GET /administrator", "", passes},
			{"DELETE /files/1", "", "the rule callers.shop.deny.api[0] (DELETE /files/*) denies this request"},
			{"delete /files/1", "", denied},
			{"DELETE //files//1", "", denied},
			{"DELETE /%66iles%2F1", "", denied},
			{"DELETE /%2566iles/1", "", denied},
			{"DELETE /Files/1", "", denied},
			{`DELETE /files\1`, "", denied},
			{"DELETE /files;v=1/1", "", denied},
			{"GET /admin/", "", denied},
			{"GET /admin/;x", "", denied},
			{"POST /files/1|X-HTTP-Method-Override: delete", "", denied},
			{"POST /files/1|X_Method_Override: DELETE", "", denied},
			{"POST /files/1?%5Fmethod=DELETE", "", denied},
			{"POST /files/1?$httpMethod=DELETE", "", denied},
			{"DELETE /files/1|X-HTTP-Method: GET", "", denied},
			{"POST /files/1|X-HTTP-Method: PUT, DELETE", "", unreadable},
			{"POST /files/1|X-HTTP-Method: PUT", "", passes},
		}},
		"deny by query and header": {settings: "deny: {api: [{query: purpose=fine-tune}, {header: 'X-Beta: files'}]}", requests: []request{
			{"GET /?purpose=batch", "", passes},
			{"GET /?q=a%26purpose%3Dfine-tune", "", passes},
			{"GET /?a=1&purpos%65=fine%2Dtune", "", denied},
			{"GET /|x-beta: tools, Files", "", denied},
			{"GET /|x-beta: tools", "", passes},
		}},
		"allow": {settings: "allow: {api: [{http_method: GET, path: /Models/*}, {query: mode=read}, {header: 'x-team: a'}]}, deny: {api: [{path: /Models/secret}]}", requests: []request{
			{"GET /Models/a", "", passes},
			{"GET /models/a", "", notAllowed},
			{"GET /Models/secret", "", denied},
			{"GET /Models/a|X-HTTP-Method-Override: DELETE", "", notAllowed},
			{"GET /x?a=1&mode=read", "", passes},
			{"GET /x?mode=read&mod%65=write", "", notAllowed},
			{"GET /x|X-Team: a", "", passes},
			{"GET /x|X-Team: a|X-Team: b", "", notAllowed},
			{"GET /x|X-Team: a|Connection: x-team", "", notAllowed},
		}},
		"deny by body": {content: Body, settings: "deny: {api: [{path: /chat, request_json: {at: model, matches: big*}}, {path: /chat, request_json: {at: opt.max_n, is: 2}}]}", requests: []request{
			{"POST /chat", `{"model":"small","input":{"model":"big"},"a":1,"a":2}`, passes},
			{"POST /chat", `{"model":null,"opt":3}`, passes},
			{"POST /chat", "", passes},
			{"POST /upload|Content-Encoding: gzip", "anything", passes},
			{"POST /chat|Content-Type: application/x-www-form-urlencoded", `{"model":"small"}`, passes},
			{"POST /chat|Content-Type: application/json; charset=UTF-8", `{"model":"small"}`, passes},
			{"POST /chat", `{"model":"big-1"}`, denied},
			{"POST /chat", `{"m\u006fdel":"\u0062ig"}`, denied},
			{"POST /chat", `{"model":"big` + strings.Repeat("x", 1000) + `"}`, denied},
			{"POST /chat", `[{"model":"small"},{"model":"big"}]`, "element 2 of the batch"},
			{"POST /chat", `{"opt":{"max_n":20e-1}}`, denied},
			{"POST /chat", `{"model":"big","model":"small"}`, unreadable},
			{"POST /chat", `{"opt":{"max_n":2},"opt":{}}`, unreadable},
			{"POST /chat", `{"Model":"big"}`, unreadable},
			{"POST /chat", `{"opt":{"maxN":2}}`, unreadable},
			{"POST /chat", `{"model":["big"]}`, unreadable},
			{"POST /chat", `{"opt":[{"max_n":2}]}`, unreadable},
			{"POST /chat", `{"model":"small"}{"model":"big"}`, unreadable},
			{"POST /chat", `{model:"big"}`, unreadable},
			{"POST /chat", `[[{"model":"big"}]]`, unreadable},
			{"POST /chat|Content-Encoding: identity|Content-Encoding: br", `{}`, unreadable},
			{"POST /chat|Content-Type: application/json; charset=utf-7", `{}`, unreadable},
			{"POST /chat|Content-Type: application/x-www-form-urlencoded", `{"a":"&model=big&"}`, unreadable},
		}},
		"deny in a form": {content: Body, settings: "deny: {api: [{path: /api, query: action=send}, {path: /api, query: 'a=1&b=2'}, {http_method: DELETE}]}", requests: []request{
			{"POST /api" + asForm, "action=read&q=x%26action%3Dsend", passes},
			{"POST /api" + asForm, `{"action":"send"}`, passes},
			{"POST /api|Content-Type: text/plain", "action=send", passes},
			{"POST /api?action=read" + asForm, "x=1&%41ction=send", denied},
			{"POST /api?a=1" + asForm, "b=2", denied},
			{"POST /other" + asForm, "_method=delete", denied},
			{"POST /api|Content-Encoding: gzip" + asForm, "x", unreadable},
			{"POST /other|Content-Encoding: gzip" + asForm, "x", passes},
			{"POST /api" + asMultipart, onePart("name=action", "send"), denied},
			{"POST /api" + asMultipart, onePart("name=action; filename=a", "send"), passes},
			{"POST /api" + asMultipart, "x", unreadable},
			{"POST /other" + asMultipart, "x", passes},
		}},
		"allow and a form": {content: Body, settings: "allow: {api: [{query: action=get*}, {query: 'm=a&do=read*'}, {path: /open}]}", requests: []request{
			{"POST /" + asForm, "action=get", notAllowed},
			{"POST /?action=get&page=1" + asForm, "action=getAll&page=2&x=y", passes},
			{"POST /?action=get" + asForm, "action=get&Action=send", notAllowed},
			{"POST /?action=get" + asMultipart, onePart("name=action", "send"), notAllowed},
			{"POST /?m=a&do=read" + asForm, "x=1", passes},
			{"POST /?m=a&do=read" + asForm, "do=write", notAllowed},
			{"POST /open?action=get" + asForm, "action=send", passes},
			{"POST /?action=get" + asForm, strings.Repeat("action=getAll&", 33), unreadable},
		}},
		"deny in a message batch": {content: Body, settings: "deny: {api: [{path: /v1/messages, request_json: {at: model, is: big}}, {request_json: {at: model, is: huge}}]}", requests: []request{
			{"POST /v1/messages/batches", batchWith("small"), passes},
			{"POST /v1/messages/batches", batchWith("big"), "denies request 2 of the message batch"},
			{"POST /v1/Messages//batches/", batchWith("huge"), denied},
			{"POST /v1/messages/batches", `{"requests":[],"requests":[]}`, unreadable},
			{"POST /v1/messages/batches", `{"requests":[{"params":{},"params":{}}]}`, unreadable},
			{"POST /v1/messages/batches", `{"requests":[1]}`, unreadable},
			{"POST /v1/messages/batches", `{}`, passes},
		}},
		"allow a message batch": {content: Body, settings: "allow: {api: [{request_json: {at: model, is: small}}, {path: /v1/messages, request_json: {at: model, is: big}}]}", requests: []request{
			{"POST /v1/messages/batches", `{"requests":[{"params":{"model":"small"}}]}`, passes},
			{"POST /v1/messages/batches", batchWith("big"), notAllowed},
			{"POST /v1/messages", `{"model":"huge","requests":[{"params":{"model":"small"}}]}`, notAllowed},
		}},
		"allow calls": {content: Calls, settings: "allow: {api: [{rpc: eth_get*}, {rpc: tools/call, request_json: {at: params.name, is: search}}]}, deny: {api: [{rpc: eth_getLogs}]}", requests: []request{
			{"POST /", `[{"method":"eth_getCode","params":[]},{"method":"tools/call","params":{"name":"search"}}]`, passes},
			{"POST /", `{"method":"tools/call","params":{"name":"delete"}}`, notAllowed},
			{"POST /", `[{"method":"eth_getCode"},{"method":"eth_sign"}]`, "permits element 2 of the batch"},
			{"POST /", `{"method":"eth_getlogs"}`, denied},
			{"POST /", `{"method":"eth_get\u004cogs"}`, denied},
			{"POST /", `{"method":"eth_getCode","METHOD":"eth_sign"}`, unreadable},
			{"POST /", `{"id":1}`, notAllowed},
			{"POST /", `[]`, notAllowed},
		}},
		"a handshake leaves calls open": {content: Handshake, settings: "allow: {api: [{path: /ws, rpc: eth_call}]}, deny: {api: [{rpc: eth_sign}]}", requests: []request{
			{"GET /ws", "", passes},
			{"GET /other", "", notAllowed},
		}},
		"unpriced": {content: Body, costs: "{path: /jobs/cancel, cost: 0}, {path: /jobs*, unpriced: true}, {path: /responses, request_json: {at: background, is: true}, unpriced: true}", requests: []request{
			{"POST /jobs/cancel", "x", passes},
			{"POST /jobs", "x", "plans.p.costs[1] (/jobs*)"},
			{"POST /responses", `{"background":false}`, passes},
			{"POST /responses", `{"background":true}`, isUnpriced},
			{"POST /responses", `{"background":true,"background":false}`, unreadable},
			{"POST /responses|Content-Encoding: gzip", `{}`, unreadable},
			{"POST /responses|Content-Encoding: zstd", `{}`, isUnpriced},
			{"POST /other|Content-Encoding: gzip", `x`, passes},
		}},
		"unpriced calls": {content: Calls, costs: "{rpc: trace_*, unpriced: true}", requests: []request{
			{"POST /", `{"method":"eth_call"}`, passes},
			{"POST /", `[{"method":"eth_call"},{"method":"trace_block"}]`, isUnpriced},
		}},
	} {
		p := policyOf(t, c.settings, c.costs)
		for _, r := range c.requests {
			got := decide(p, r.head, r.body, c.content)
			if (got == passes) != (r.want == passes) || !strings.Contains(got, r.want) {
				t.Errorf("%s: %s %.80s: %q, want %q", name, r.head, r.body, got, cmp.Or(r.want, "no refusal"))
			}
		}
	}
}

// What passes has no denied model for a lenient reader (a struct) or for a strict one (a map).
func FuzzBody(f *testing.F) {
	for _, seed := range []string{`{"model":"big"}`, `{"model":"small"}`, `{"MODEL":"big"}`, `{"a":{},"mode\u006c":"big"}`, `[{}]`, ` {"model" : 1e3 } `} {
		f.Add(seed)
	}
	p := policyOf(f, "deny: {api: [{request_json: {at: model, is: big}}]}", "")
	f.Fuzz(func(t *testing.T, body string) {
		if decide(p, "POST /", body, Body) != passes || body == "" {
			return
		}
		var lenient struct{ Model any }
		var strict map[string]any
		_ = json.Unmarshal([]byte(body), &lenient) // A list leaves both empty.
		_ = json.Unmarshal([]byte(body), &strict)
		if lenient.Model == "big" || strict["model"] == "big" || !json.Valid([]byte(body)) {
			t.Errorf("%q passes", body)
		}
	})
}
