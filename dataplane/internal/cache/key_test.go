package cache

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"apiproxy.internal/dataplane/internal/codec/http1"
	"apiproxy.internal/dataplane/internal/outcome"
	"apiproxy.internal/dataplane/internal/upstream/credential"
	"apiproxy.internal/dataplane/internal/upstream/forward"
	"apiproxy.internal/shared/config"
)

// all is a provider that sees every field.
type all struct{}

func (all) Passes([]byte) bool { return true }

// allBut is one that does not see these.
type allBut []string

func (hidden allBut) Passes(name []byte) bool {
	return !slices.ContainsFunc(hidden, func(lower string) bool { return http1.EqualFold(name, lower) })
}

const canary = "canary-key-0123456789"

// secrets are the ways to inject a key.
var secrets = map[string]config.Auth{
	"none":   {Type: config.AuthNone},
	"pass":   {Type: config.AuthNone, PassAuthorization: true},
	"basic":  {Type: config.AuthBasic, Username: &config.SecretRef{Env: "KEY"}},
	"header": {Type: config.AuthHeader, Header: "x-api-key", Value: &config.SecretRef{Env: "KEY"}},
	"query":  {Type: config.AuthQuery, Param: "apikey", Value: &config.SecretRef{Env: "KEY"}},
	"path":   {Type: config.AuthPath, Template: "/v2/{key}", Value: &config.SecretRef{Env: "KEY"}},
}

func compile(t testing.TB, auth config.Auth) *credential.Credential {
	t.Helper()
	c, err := credential.Compile(auth, func(config.SecretRef) (string, error) { return canary, nil })
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// request is one as the path sees it: the target after route.Split, the fields
// after http1.ParseFields.
type request struct {
	method outcome.Method
	target string
	fields []http1.Field
}

func (r *request) key(provider string, c *credential.Credential) string {
	path, query := cutTarget(r.target)
	key, _ := AppendKey(nil, &Key{Provider: provider, Target: forward.AppendQuery(path, query, c), Method: r.method, Fields: r.fields, Seen: forward.RequestFilter(forward.Rules{}, c, "")})
	return string(key)
}

func cutTarget(target string) (path, query []byte) {
	before, after, found := strings.Cut(target, "?")
	if found {
		query = append([]byte{}, after...)
	}
	return []byte(before), query
}

// seen is what the provider sees of a request, without the fields that only a
// Vary makes count, and without an Authorization that is passed on: answers to
// those are kept apart by the rules (RFC 9111 §3.5), not by the key.
func (r *request) seen(c *credential.Credential) string {
	path, query := cutTarget(r.target)
	head := forward.AppendHead(nil, &forward.Request{Method: []byte(r.method.String()), Host: "api.test", Path: path, Query: query,
		Fields: r.fields, BodyLength: forward.NoBody, Credential: c, Filter: forward.RequestFilter(forward.Rules{}, c, "")})
	var kept []string
	for line := range strings.SplitSeq(string(head), "\r\n") {
		name, value, isField := strings.Cut(line, ": ")
		if isField && (kindOf([]byte(name)) == ignored || kindOf([]byte(name)) == obeyed || c.PassAuthorization && strings.EqualFold(name, "authorization")) {
			continue
		}
		if isField {
			line = strings.ToLower(name) + ": " + value
		}
		kept = append(kept, line)
	}
	return strings.Join(kept, "\r\n")
}

// hostile are the requests of a stranger who wants others to see what he put
// into an answer, each beside the plain GET /p/x?a=1&b=2.
var hostile = []string{
	// What frameworks read as the target or the host.
	"X-Forwarded-Host: evil.test", "X-Forwarded-Scheme: http", "X-Forwarded-Proto: http", "Forwarded: host=evil.test", "X-Host: evil.test",
	"X-Original-URL: /admin", "X-Rewrite-URL: /admin", "X-Forwarded-Prefix: /evil", "X-Forwarded-Port: 1", "X-Real-IP: 192.0.2.1",
	"X-HTTP-Method-Override: DELETE", "X-HTTP-Method: PUT", "X-Method-Override: POST", "Host: evil.test", "X-Wap-Profile: http://evil.test/",
	// What picks another representation.
	"Accept: text/html", "Accept-Encoding: br", "Accept-Language: xx", "Accept-Charset: utf-7", "Content-Type: application/x-evil",
	"X-Requested-With: XMLHttpRequest", "Origin: https://evil.test", "Referer: https://evil.test", "Via: 1.0 evil", "Save-Data: on",
	// What makes an error of it.
	"X-Oversized: " + strings.Repeat("x", 9000), "X-Metachar: \x80\xff", "If-Match: \"no\"", "Max-Forwards: 0", "Expect: 100-continue", "Content-Encoding: gzip",
	// Who asks.
	"Authorization: Bearer evil", "Cookie: session=evil", "X-Api-Key: evil", "X-User: evil", "X_Forwarded_Host: evil.test",
	"X-Correlation-ID: evil", "X-Request-ID: evil", "Proxy-Authorization: x", "Transfer-Encoding: chunked",
}

// A stranger's request never leaves a copy for a plain one, unless the provider
// cannot tell the two apart.
func TestPoisoning(t *testing.T) {
	plain := request{outcome.MethodGet, "/p/x?a=1&b=2", lines(t, "Host: proxy.test", "Accept: */*")}
	for kind, auth := range secrets {
		c := compile(t, auth)
		check := func(name string, r request) {
			if r.key("p", c) == plain.key("p", c) && r.seen(c) != plain.seen(c) {
				t.Errorf("%s, %s: same key, but the provider sees\n%q instead of\n%q", kind, name, r.seen(c), plain.seen(c))
			}
		}
		for _, line := range hostile {
			check(line, request{plain.method, plain.target, lines(t, "Host: proxy.test", line, "Accept: */*")})
			check(line+" last", request{plain.method, plain.target, lines(t, "Host: proxy.test", "Accept: */*", line)})
			check(line+" hidden", request{plain.method, plain.target, lines(t, "Host: proxy.test", "Accept: */*", "Connection: Accept", line)})
		}
	}
	c := compile(t, secrets["none"])
	for _, other := range []request{
		{outcome.MethodHead, plain.target, plain.fields},
		{outcome.MethodGet, "/p/x?b=2&a=1", plain.fields},
		{outcome.MethodGet, "/p/x?a=1;b=2", plain.fields},
		{outcome.MethodGet, "/p/x?a=1&b=2;a=3", plain.fields},
		{outcome.MethodGet, "/p/x?a=1&b=2&", plain.fields},
		{outcome.MethodGet, "/p/x?a=1&b=2&utm_content=x", plain.fields},
		{outcome.MethodGet, "/p/x?a=1&b=%32", plain.fields},
		{outcome.MethodGet, "/p/x?a=1&b=2?", plain.fields},
		{outcome.MethodGet, "/p/x", plain.fields},
		{outcome.MethodGet, "/p/x?", plain.fields},
		{outcome.MethodGet, "/p/%78?a=1&b=2", plain.fields},
		{outcome.MethodGet, "/p//x?a=1&b=2", plain.fields},
		{outcome.MethodGet, "/p/X?a=1&b=2", plain.fields},
		{outcome.MethodGet, "/p/x;v=1?a=1&b=2", plain.fields},
	} {
		if other.key("p", c) == plain.key("p", c) {
			t.Errorf("%v %s has the key of %s", other.method, other.target, plain.target)
		}
	}
	if plain.key("p", c) == plain.key("q", c) {
		t.Error("two providers share a key")
	}
}

// What differs for every request of one client must not make each a miss.
func TestWhatIsNotInTheKey(t *testing.T) {
	c := compile(t, secrets["header"])
	plain := request{outcome.MethodGet, "/p/x", lines(t, "Host: a.test", "Accept: */*")}
	for _, line := range []string{
		"User-Agent: curl/8", "traceparent: 00-1-2-01", "Cache-Control: max-age=5", "Pragma: no-cache", `If-None-Match: "a"`, "Range: bytes=0-1",
		"X-Request-ID: 1", "X-Forwarded-For: 192.0.2.7", "Connection: keep-alive", "X-Api-Key: mine", "Authorization: mine", "Cookie: a=b",
		"x-b3-traceid: 1", "Sec-Fetch-Mode: cors", "HOST: b.test",
	} {
		r := request{outcome.MethodGet, "/p/x", lines(t, line, "ACCEPT: */*")}
		if r.key("p", c) != plain.key("p", c) {
			t.Errorf("%s is in the key", line)
		}
	}
}

// The key holds neither our credential nor what a client sent in its place.
func TestNoCredentialInTheKey(t *testing.T) {
	for kind, auth := range secrets {
		c := compile(t, auth)
		r := request{outcome.MethodGet, "/p/x?a=1", lines(t, "X-Api-Key: "+canary, "Authorization: Bearer "+canary, "Cookie: "+canary, "Proxy-Authorization: "+canary)}
		key := r.key("p", c)
		if kind != "header" { // elsewhere an X-Api-Key is a field like any other
			key = strings.Replace(key, "x-api-key:"+canary, "", 1)
		}
		if strings.Contains(key, canary) {
			t.Errorf("%s: %q", kind, key)
		}
		k := Key{Provider: "p", Target: []byte("/p/x"), Fields: r.fields, Seen: forward.RequestFilter(forward.Rules{}, c, "")}
		whole, n := AppendKey(nil, &k)
		entry := string(k.AppendEntry(nil, whole, n, true, lines(t, "Vary: Authorization, Cookie, X-Api-Key, User-Agent")))
		if kind != "header" {
			entry = strings.Replace(entry, "x-api-key:"+canary, "", 1)
		}
		if strings.Contains(entry, canary) {
			t.Errorf("%s: entry %q", kind, entry)
		}
	}
}

// Two requests with one key look the same to the provider, whatever they are.
func TestOneKeyOneQuestion(t *testing.T) {
	credentials := map[string]*credential.Credential{}
	var kinds []string
	for kind, auth := range secrets {
		credentials[kind] = compile(t, auth)
		kinds = append(kinds, kind)
	}
	names := []string{"Accept", "accept", "X-A", "X-a:", "X-A-B", "Cookie", "Authorization", "User-Agent", "X-Api-Key", "Connection", "X-Forwarded-Host", "Range", "TE"}
	draw := func(t *rapid.T, label string) request {
		var block strings.Builder
		for range rapid.IntRange(0, 3).Draw(t, label+" fields") {
			name := strings.TrimSuffix(rapid.SampledFrom(names).Draw(t, label+" name"), ":")
			block.WriteString(name + ": " + rapid.SampledFrom([]string{"", "1", "2", "X-A", "a:1", "keep-alive"}).Draw(t, label+" value") + "\r\n")
		}
		fields, err := http1.ParseFields(nil, []byte(block.String()))
		if err != nil {
			t.Fatal(err)
		}
		return request{
			method: rapid.SampledFrom([]outcome.Method{outcome.MethodGet, outcome.MethodHead}).Draw(t, label+" method"),
			target: "/p/" + rapid.StringMatching(`[ab/]{0,2}(\?[ab=&;]{0,3})?`).Draw(t, label+" target"),
			fields: fields,
		}
	}
	rapid.Check(t, func(t *rapid.T) {
		c := credentials[rapid.SampledFrom(kinds).Draw(t, "auth")]
		a, b := draw(t, "a"), draw(t, "b")
		if a.key("p", c) == b.key("p", c) && a.seen(c) != b.seen(c) {
			t.Fatalf("same key, but the provider sees\n%q and\n%q", a.seen(c), b.seen(c))
		}
	})
}

// The first part of a key names the resource, for invalidation and purging.
func TestResourceOfAKey(t *testing.T) {
	k := Key{Provider: "p", Target: []byte("/p/x?a=1"), Method: outcome.MethodGet, Fields: lines(t, "Accept: a"), Seen: all{}}
	key, n := AppendKey([]byte("before"), &k)
	key = key[len("before"):]
	if resource := AppendResource(nil, "p", k.Target); string(resource) != string(key[:n]) {
		t.Errorf("%q, want %q", key[:n], resource)
	}
	provider, target := Target(key)
	if string(provider) != "p" || string(target) != "/p/x?a=1" {
		t.Errorf("%s, %s", provider, target)
	}
	k.Method, k.Fields = outcome.MethodHead, nil
	if other, m := AppendKey(nil, &k); m != n || !bytes.Equal(other[:m], key[:n]) {
		t.Error("HEAD is another resource")
	}
}

func TestSelection(t *testing.T) {
	key, _ := AppendKey(nil, &Key{Provider: "p", Target: []byte("/p/a/b?x=1"), Method: outcome.MethodGet, Fields: lines(t, "Accept: a"), Seen: all{}})
	for _, tc := range []struct {
		provider, prefix, exact string
		want                    bool
	}{
		{"", "", "", true}, {"p", "", "", true}, {"q", "", "", false}, {"p", "/p/a", "", true}, {"p", "/p/c", "", false},
		{"", "/p/a/b?x=1&", "", false}, {"p", "", "/p/a/b?x=1", true}, {"p", "", "/p/a/b", false}, {"q", "", "/p/a/b?x=1", false}, {"p", "/q", "/p/a/b?x=1", false},
	} {
		if got := (Selection{Provider: tc.provider, Prefix: []byte(tc.prefix), Exact: []byte(tc.exact)}).Matches(key); got != tc.want {
			t.Errorf("%+v: %v", tc, got)
		}
	}
	// A target that the operator wrote in another form than the key has it.
	for seen, want := range map[string]bool{"/p/a/b?x=1": true, "/p/a/b": false, "": false} {
		if got := (Selection{Exact: []byte("/p/a/b?x=1&apikey=2"), Seen: []byte(seen)}).Matches(key); got != want {
			t.Errorf("seen as %q: %v", seen, got)
		}
	}
}

func TestRFC9111_4_1_Vary(t *testing.T) {
	c := compile(t, secrets["header"])
	ask := func(fields string) (k Key, key []byte, n int) {
		k = Key{Provider: "p", Target: []byte("/x"), Method: outcome.MethodGet, Fields: split(t, fields), Seen: forward.RequestFilter(forward.Rules{}, c, "")}
		key, n = AppendKey(nil, &k)
		return k, key, n
	}
	for _, tc := range []struct {
		vary          string
		first, second string
		want, strict  bool // strict: the answer has no freshness of its own
	}{
		{"User-Agent", "User-Agent: a", "User-Agent: a", true, true},
		{"User-Agent", "User-Agent: a", "user-agent: a", true, true},
		{"User-Agent", "User-Agent: a", "User-Agent: b", false, false},
		{"User-Agent", "User-Agent: a", "", false, false},
		{"User-Agent", "", "User-Agent: a", false, false},
		{"User-Agent", "", "", true, true},
		{"User-Agent", "User-Agent:", "", false, false},
		{"User-Agent", "User-Agent: ab", "User-Agent: a|User-Agent: b", false, false},
		{"User-Agent", "User-Agent: a|User-Agent: b", "User-Agent: a|User-Agent: b", true, true},
		{"User-Agent", "User-Agent: a|User-Agent: b", "User-Agent: a", false, false},
		{"user-agent, USER-AGENT,Accept", "User-Agent: a", "User-Agent: a", true, true},
		{"Idempotency-Key, User-Agent", "User-Agent: a|idempotency-key: 1", "User-Agent: a|idempotency-key: 2", false, false},
		{"Accept", "Accept: a", "Accept: b", false, false},
		{"Accept", "Accept: a|X-Other: 1", "X-Other: 2|Accept: a", true, false},
		{"Accept", "Accept: a", "Accept: a|X-Other: 2", true, false},
		{"Accept", "Accept: a|X-Other: 2", "Accept: a", true, false},
		{"", "User-Agent: a", "User-Agent: b", true, true},
		{"", "Accept: a", "Accept: b", true, false},
		// Never seen by the provider.
		{"Origin, Cookie, X-Api-Key", "Origin: x|X-Api-Key: 1", "Origin: y|Cookie: z", true, true},
		// Nor what Connection names: who sends that is apart.
		{"X-A", "Connection: x-a|X-A: 1", "X-A: 1", false, false},
		{"X-A", "X-A: 1", "Connection: x-a|X-A: 1", false, false},
		{"X-A", "Connection: x-a|X-A: 1", "", false, false},
		{"X-A", "Connection: x-a|X-A: 1", "Connection: x-a|X-A: 1", true, true},
		{"X-A", "Connection: close", "Connection: keep-alive", true, true},
	} {
		k, key, n := ask(tc.first)
		for byVary, want := range map[bool]bool{true: tc.want, false: tc.strict} {
			entry := k.AppendEntry(nil, key, n, byVary, split(t, "Vary: "+tc.vary))
			other, otherKey, n := ask(tc.second)
			got, varies := other.Matches(entry, otherKey, n)
			if got != want || got && varies || !bytes.Equal(entry[:n], key[:n]) {
				t.Errorf("Vary: %s, stored for %q, asked with %q, by Vary alone %v: %v", tc.vary, tc.first, tc.second, byVary, got)
			}
			if _, varies = other.Matches(entry, otherKey, n); byVary && !want && varies == strings.Contains(tc.first+tc.second, "Connection") {
				t.Errorf("Vary: %s, stored for %q, asked with %q: it varies: %v", tc.vary, tc.first, tc.second, varies)
			}
			// Neither a HEAD nor another resource.
			other.Method = outcome.MethodHead
			if headKey, n := AppendKey(nil, &other); true {
				if ok, varies := other.Matches(entry, headKey, n); ok || varies {
					t.Errorf("%q matches a HEAD", entry)
				}
			}
		}
	}
	k, key, n := ask("User-Agent: a")
	many := k.AppendEntry(nil, key, n, true, split(t, "Vary: "+strings.Repeat("User-Agent, ", 30)))
	if want := string(key[:n]) + "\x31\x02user-agent:a\n\x00"; len(many) != len(want) {
		t.Errorf("%q", many)
	}
}

// The built-in list, and what the configuration changes of it.
func TestNamesOutsideOfTheKey(t *testing.T) {
	own := NewNames([]string{"X-Per-Request", "x-cdn-*", "authorization", "accept"}, []string{"User-Agent", "x-cdn-region", "range"})
	for name, want := range map[string][2]bool{ // counts: by default, with these
		"User-Agent": {false, true}, "Idempotency-Key": {false, false}, "X-Correlation-ID": {false, false}, "Sec-CH-UA-Platform": {false, false},
		"X-Request-Id": {false, false}, "traceparent": {false, false}, "X-B3-TraceId": {false, false}, "Device-Memory": {false, false},
		"Accept": {true, false}, "Accept-Language": {true, true}, "Content-Type": {true, true}, "X-Amz-Target": {true, true}, "X-Api-Version": {true, true},
		"X-Per-Request": {true, false}, "X-CDN-Ray": {true, false}, "X-CDN-Region": {true, true},
		// No configuration puts these into a key: the cache obeys them, or keeps who sends them apart.
		"Range": {false, false}, "If-None-Match": {false, false}, "Cache-Control": {false, false}, "Authorization": {false, false},
	} {
		for i, names := range []*Names{nil, own} {
			k := Key{Provider: "p", Target: []byte("/"), Method: outcome.MethodGet, Seen: all{}, Names: names}
			without, _ := AppendKey(nil, &k)
			k.Fields = lines(t, name+": 1")
			with, _ := AppendKey(nil, &k)
			if counts := !bytes.Equal(without, with); counts != want[i] {
				t.Errorf("%s counts: %v, with %+v", name, counts, names)
			}
		}
	}
}

// Where Vary alone tells requests for one target apart, the end of the key does what a
// variant does otherwise.
func TestRFC9111_4_1_KeyByVary(t *testing.T) {
	for _, tc := range []struct {
		vary          string
		first, second string
		want          bool
	}{
		{"", "X-Correlation-Id: 1|Accept: a", "X-Correlation-Id: 2", true},
		{"Accept", "X-Correlation-Id: 1|Accept: a", "accept: a", true},
		{"Accept", "Accept: a", "Accept: b", false},
		{"Accept", "Accept: a", "", false},
		{"Accept", "", "Accept:", false},
		{"Accept, X-A|Vary: accept", "Accept: a|X-A: 1", "X-A: 1|Accept: a", true},
		{"Accept, X-A", "Accept: a|X-A: 1", "Accept: a|X-A: 2", false},
		{"X-A", "X-A: ab", "X-A: a|X-A: b", false},
		// Languages and encodings are lists in which case and white space mean nothing.
		{"Accept-Encoding", "Accept-Encoding: gzip, br", "Accept-Encoding: GZIP,br ", true},
		{"Accept-Language", "Accept-Language: en, de;q=0.5", "Accept-Language: EN,de; q=0.5", true},
		{"Accept-Language", "Accept-Language: en, de", "Accept-Language: de, en", false},
		{"X-A", "X-A: a, b", "X-A: a,b", false},
		// What the provider does not see selects nothing.
		{"Origin, Cookie, X-Key", "Origin: x|Cookie: a|X-Key: 1", "Origin: y", true},
		// A field that Connection takes from the provider must not look as if it had come.
		{"Accept", "Accept: b", "Accept: b|Connection: accept", false},
		{"", "", "Connection: close", true},
	} {
		n := 0
		ask := func(fields string) (k *Key, key []byte) {
			k = &Key{Provider: "p", Target: []byte("/p/x"), Fields: split(t, fields), Seen: allBut{"origin", "cookie", "x-key"}}
			key, n = AppendKey(nil, k)
			return k, key
		}
		k, first := ask(tc.first)
		stored := k.AppendEntry(nil, first, n, true, split(t, "Vary: "+tc.vary))
		k, second := ask(tc.second)
		if got, _ := k.Matches(stored, second, n); got != tc.want {
			t.Errorf("Vary: %s, stored for %q, asked with %q: %v", tc.vary, tc.first, tc.second, got)
		}
	}
}

func TestHeadRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.Int64()
		flag := rapid.Bool()
		m := Meta{rapid.IntRange(100, 999).Draw(t, "status"), n.Draw(t, "stored"), n.Draw(t, "age"), n.Draw(t, "lifetime"), n.Draw(t, "swr"), n.Draw(t, "sie"),
			flag.Draw(t, "no-cache"), flag.Draw(t, "must"), flag.Draw(t, "immutable"), flag.Draw(t, "all"), flag.Draw(t, "outdated"), Stamp{rapid.Uint64Range(0, 1).Draw(t, "stamp")}}
		fields := []http1.Field{{Name: []byte("A"), Value: []byte("1")}, {Name: []byte("b"), Value: []byte("")}}
		head := AppendHead(nil, &m, fields)
		got, block, ok := ParseHead(head)
		parsed := StoredFields(nil, block)
		if !ok || got != m || text(parsed) != text(fields) {
			t.Fatalf("%+v %q", got, block)
		}
		for n := range block { // a cut block gives fewer fields
			if cut := StoredFields(nil, block[:n]); len(cut) >= len(fields) {
				t.Fatalf("%d of %d bytes give %d fields", n, len(block), len(cut))
			}
		}
		if _, _, ok := ParseHead(head[:rapid.IntRange(0, metaSize-1).Draw(t, "cut")]); ok {
			t.Fatal("a cut head is read")
		}
	})
}

// No fields, however odd, break a rule: no panic, and the promises that matter
// hold.
func FuzzRules(f *testing.F) {
	for _, line := range hostile {
		f.Add("Accept: a\r\n"+line+"\r\n", "Cache-Control: max-age=5\r\n", int64(3))
	}
	f.Add("Cache-Control: max-stale=\"1\r\nRange: bytes=-\r\n", "Cache-Control: private=\"a,b\", ,=,\"\\\r\nVary: ,\r\nAge: 9\r\nExpires: 0\r\n", int64(1e18))
	f.Add("If-None-Match: \"\r\nIf-Range: W/\r\nRange: bytes=--1\r\n", "ETag: \"\r\nDate: x\r\n", int64(-5))
	f.Fuzz(func(t *testing.T, requestBlock, answerBlock string, after int64) {
		request, err := http1.ParseFields(nil, []byte(requestBlock))
		if err != nil {
			return
		}
		fields, err := http1.ParseFields(nil, []byte(answerBlock))
		if err != nil {
			return
		}
		w := ParseDirectives(outcome.MethodGet, request)
		k := Key{Provider: "p", Target: []byte("/"), Fields: request, Seen: all{}}
		key, n := AppendKey(nil, &k)
		for _, r := range []Rules{byDefault, byHeaders} {
			a := Answer{Status: 200, Fields: fields, Complete: true, Asked: now - second, Received: now, Date: clock}
			m, reason := r.Storable(&w, &a)
			lower := strings.ToLower(answerBlock)
			if reason == Stored && !strings.Contains(lower, `"`) && strings.Contains(lower, "cache-control: no-store\r\n") {
				t.Error("no-store is stored")
			}
			if reason != Stored {
				continue
			}
			at := now + min(max(after, -1e18), 1e18)
			j := r.Evaluate(&m, &w, at)
			if j.Age < 0 || j.Kept < 0 || j.Use == Fresh && j.TTL <= 0 || j.Use != Questioned && !j.Fallback {
				t.Errorf("%+v", j)
			}
			entry := k.AppendEntry(nil, key, n, r.IsSelectedByVary(&a), fields)
			if ok, _ := k.Matches(entry, key, n); !ok {
				t.Errorf("entry %q does not match its own request", entry)
			}
			if _, first, end := w.Cut(200, fields, 10); first < 0 || end < first || end > 10 {
				t.Errorf("part %d-%d of 10 bytes", first, end)
			}
			w.NotModified(200, fields)
			Confirms(fields, fields)
			AppendConditions(nil, request, fields)
			Update(nil, fields, fields)
			r.KeepUntil(&m, fields)
		}
	})
}
