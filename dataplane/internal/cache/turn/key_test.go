package turn

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"apiproxy.internal/dataplane/internal/cache"
	"apiproxy.internal/dataplane/internal/cache/store"
	"apiproxy.internal/dataplane/internal/codec/http1"
	"apiproxy.internal/dataplane/internal/downstream/route"
	"apiproxy.internal/dataplane/internal/outcome"
	"apiproxy.internal/dataplane/internal/upstream/forward"
	"apiproxy.internal/shared/config"
)

// node is what a node has of one configuration.
type node struct {
	Routes *route.Table[*Rules]
	store  *store.Store
}

// Compile is set by the external test package, which may import snapshot.
var Compile func(testing.TB, *config.Document) (*Rules, *store.Store)

// nodes have a provider of JSON-RPC for each place of a credential, every other one with
// keys in which Vary alone counts.
func nodes(tb testing.TB) (all []node) {
	secret := &config.SecretRef{Env: "KEY"}
	for i, auth := range []config.Auth{
		{Type: config.AuthNone},
		{Type: config.AuthHeader, Header: "X-Key", Value: secret},
		{Type: config.AuthQuery, Param: "key", Value: secret},
		{Type: config.AuthPath, Template: "/v2/{key}", Value: secret},
	} {
		doc := config.Default()
		mode := []string{config.CacheDefault, config.CacheRFC9111}[i%2]
		doc.Providers = map[string]config.Provider{"api": {
			CacheMode: mode,
			Prefix:    "/api/", Upstream: "http://api.test", Auth: auth, Timeout: doc.Providers["zerion"].Timeout,
			Protocol: config.ProtocolJSONRPC, JSONRPC: doc.Providers["alchemy"].JSONRPC,
		}}
		rules, s := Compile(tb, doc)
		all = append(all, node{route.New(map[string]*Rules{"/api/": rules}), s})
	}
	return all
}

// named are all names that a request has in the cache, and what the provider sees.
type named struct {
	keys     []string
	resource string // that a change invalidates
	variant  string // of a key that is selected by Vary alone
	head     string
	target   string // in head
}

var varyAll = []http1.Field{{Name: []byte("Vary"), Value: []byte("User-Agent, Range, Accept, traceparent, If-None-Match, X-B3-TraceId")}}

// name runs a turn as far as it makes names. It returns false for what is no request
// to the provider.
func (n node) name(t *Turn, raw string) (names named, ok bool) {
	head, body, _ := strings.Cut(raw, "\r\n\r\n")
	line, block, _ := strings.Cut(head+"\r\n", "\r\n")
	method, target, _ := strings.Cut(strings.TrimSuffix(line, " HTTP/1.1"), " ")
	fields, err := http1.ParseFields(nil, []byte(block))
	if err != nil || method == "" || http1.CheckRequest([]byte("HTTP/1.1"), fields) != nil {
		return names, false
	}
	path, query, err := route.Split([]byte(target))
	if err != nil {
		return names, false
	}
	plan, rest, ok := n.Routes.Match(path)
	if !ok {
		return names, false
	}
	r := Request{Method: outcome.ParseMethod([]byte(method)), Path: path, Rest: rest, Query: query, Fields: fields, HasBody: body != "", Body: []byte(body)}
	note := func() { names.keys = append(names.keys, fmt.Sprintf("%q %d", t.key, t.resource)) }
	if t.Begin(n.store, plan, r) {
		t.Look(1)
		note()
		if t.kind == &t.batch {
			for i := range t.batch.results {
				t.batch.appendKey(t, i)
				note()
			}
		} else {
			for _, m := range []outcome.Method{outcome.MethodGet, outcome.MethodHead} {
				t.appendKey(m)
				note()
			}
		}
		if rest := t.Ask(); rest != nil {
			r.Body = rest
		}
	}
	if t.TakesPart() {
		names.variant = string(t.parts.AppendEntry(t.entry.key[:0], t.key, t.resource, true, varyAll))
	}
	t.nameTarget()
	names.resource = string(cache.AppendResource(nil, plan.Name, t.target))
	sent := forward.AppendHead(nil, &forward.Request{Method: []byte(method), Host: "api", Path: rest, Query: query,
		Fields: t.Upstream(), BodyLength: int64(len(r.Body)), Credential: plan.Credential, Filter: plan.RequestFields})
	names.head = string(append(sent, r.Body...))
	_, names.target, _ = strings.Cut(names.head, " ")
	names.target, _, _ = strings.Cut(names.target, " ")
	return names, true
}

// soil leaves in every buffer of t what an earlier request might have left there.
func (t *Turn) soil() {
	b, s, e := &t.batch, &t.Stored, &t.entry
	for _, buffer := range []*[]byte{&t.key, &t.target, &s.head, &s.Body, &e.key, &e.head, &e.body,
		&b.keyHead, &b.keyFields, &b.head, &b.bodies, &b.request, &b.joined} {
		*buffer = append((*buffer)[:0], bytes.Repeat([]byte("?soil"), 200)...)[:0]
	}
}

func request(line string, fields ...string) string {
	return line + " HTTP/1.1\r\n" + strings.Join(append([]string{"Host: proxy"}, fields...), "\r\n") + "\r\n\r\n"
}

func post(target, body string, fields ...string) string {
	return request("POST "+target, append([]string{fmt.Sprintf("Content-Length: %d", len(body))}, fields...)...) + body
}

// FuzzKeys: the names of a request in the cache do not depend on what its turn was
// used for before, and two requests have the same resource if and only if the provider
// sees the same target.
func FuzzKeys(f *testing.F) {
	const call = `{"jsonrpc":"2.0","id":1,"method":"eth_chainId"}`
	heads := []string{
		request("GET /api/x"), request("GET /api/x?"), request("GET /api/x?key=mine"), request("GET /api/x?&key=mine"), request("GET /api/x?key=mine;k%65y=2"),
		request("GET /api/x?a=1&key=mine"), request("GET /api/x?key=mine&a=1", "User-Agent: x", "X-A: 1"), request("GET /api/x?a=1"), request("GET /api/x?a=1&"),
		request("GET /api"), request("GET /api/"), request("GET /api?"), request("GET /api/?key=1"), request("GET /api//"), request("HEAD /api/x?key=mine", "Range: bytes=0-1"),
		request("PUT /api/x?key=mine"), request("GET /api/x", "Connection: X-A", "X-A: 1", "X-Key: mine"), request("GET /other/x"),
		post("/api/x", call),
		post("/api/x", `[{"jsonrpc":"2.0","id":1,"method":"eth_getCode","params":["0xa","0x1"]},{"jsonrpc":"2.0","id":2,"method":"eth_blockNumber"},{"jsonrpc":"2.0","method":"eth_note"}]`, "Accept: b"),
		post("/api/x?key=mine", call), post("/api", call),
	}
	for i := range heads {
		for j := range heads {
			f.Add(heads[i], heads[j])
		}
	}
	all := nodes(f)
	f.Fuzz(func(t *testing.T, first, second string) {
		for _, n := range all {
			recycled := new(Turn)
			one, ok := n.name(recycled, first)
			recycled.Clear()
			recycled.soil()
			got, valid := n.name(recycled, second)
			want, same := n.name(new(Turn), second)
			if valid != same || fmt.Sprintf("%+v", got) != fmt.Sprintf("%+v", want) {
				t.Fatalf("after %q the names of %q are\n%+v, want\n%+v", first, second, got, want)
			}
			if ok && valid && (one.resource == want.resource) != (one.target == want.target) {
				t.Errorf("%q and %q: resources %q and %q, the provider sees %q and %q", first, second, one.resource, want.resource, one.target, want.target)
			}
		}
	})
}
