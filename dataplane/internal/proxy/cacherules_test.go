package proxy

import (
	"strings"
	"testing"
	"time"

	"apiproxy.internal/dataplane/internal/cache"
	"apiproxy.internal/shared/config"
)

// What is for one Authorization is for nobody else, whatever else the answer says.
func TestAnswerForOneAuthorization(t *testing.T) {
	c := newCachedBench(t, func(doc *config.Document) {
		api := doc.Providers["api"]
		api.Auth = config.Auth{Type: config.AuthNone, PassAuthorization: true}
		doc.Providers["api"] = api
	})
	for i, control := range []string{"public, max-age=60", "s-maxage=60", "max-age=60, must-revalidate"} {
		path, asked := "/api/"+strings.Repeat("x", i+1), int64(2*i)
		c.answer(reply("200 OK", "for alice", "Cache-Control: "+control, "Vary: Authorization"))
		c.want(request("GET "+path, "Authorization: Bearer alice"), 200, "for alice", miss, asked+1)
		c.answer(reply("200 OK", "for all", "Cache-Control: no-store"))
		c.want(path, 200, "for all", miss, asked+2)
	}
}

// For a public response, nothing but Vary tells requests for one target apart,
// and what it selects is stored side by side.
func TestVaryAloneSelects(t *testing.T) {
	c := newCachedBench(t, func(doc *config.Document) {
		api := doc.Providers["api"]
		api.CacheMode, api.Auth = config.CacheRFC9111, config.Auth{Type: config.AuthNone}
		doc.Providers["api"] = api
	})
	c.answer(reply("200 OK", "any", "Cache-Control: public, max-age=60"))
	c.want(request("GET /api/x", "X-Correlation-Id: 1"), 200, "any", miss, 1)
	c.want(request("GET /api/x", "X-Correlation-Id: 2", "Accept: b"), 200, "any", hit, 1)
	c.want(request("HEAD /api/x", "X-Correlation-Id: 3"), 200, "", hit, 1)

	for i, language := range []string{"en", "de"} {
		c.answer(reply("200 OK", language, "Cache-Control: public, max-age=60", "Vary: Accept-Language", `ETag: "`+language+`"`))
		why := miss
		if i > 0 {
			why = "api-proxy; fwd=vary-miss; stored"
		}
		c.want(request("GET /api/y", "Accept-Language: "+language), 200, language, why, int64(2+i))
	}
	c.want(request("GET /api/y", "Accept-Language: en"), 200, "en", hit, 3)
	c.want(request("GET /api/y", "Accept-Language: DE", "X-A: 1"), 200, "de", hit, 3)

	// One that is confirmed stays where it is found.
	c.skip(61 * time.Second)
	c.answer("HTTP/1.1 304 Not Modified\r\nCache-Control: public, max-age=100\r\n\r\n")
	c.want(request("GET /api/y", "Accept-Language: en"), 200, "en", "api-proxy; fwd=stale; fwd-status=304; stored", 4)
	c.want(request("GET /api/y", "Accept-Language: en"), 200, "en", hit, 4)

	// A change makes all of them invalid.
	c.answer(okReply)
	c.want(request("PUT /api/y", "Content-Length: 0"), 200, "{}", "api-proxy; fwd=method", 5)
	c.want(request("GET /api/y", "Accept-Language: en"), 200, "{}", miss, 6)
	c.want(request("GET /api/y", "Accept-Language: de"), 200, "{}", miss, 7)
}

// The key knows nothing of a Connection without names; it must not make the
// provider's answer another one.
func TestConnectionOfManyWords(t *testing.T) {
	c := newCachedBench(t, nil)
	words := "Connection: " + strings.Repeat("close,", 33)
	c.want(request("GET /api/x", "Accept: text/plain", "Connection: TE, close", words), 200, "{}", "api-proxy; fwd=bypass", 1)
	c.want(request("GET /api/x", "Accept: text/plain", "Connection: TE, close"), 200, "{}", miss, 2)
}

// The age that a 304 comes with is the copy's.
func TestAgeOfA304(t *testing.T) {
	c := newCachedBench(t, nil)
	c.answer(reply("200 OK", "body", `ETag: "a"`, "Cache-Control: max-age=1"))
	c.want("/api/x", 200, "body", miss, 1)
	c.skip(2 * time.Second)
	c.answer("HTTP/1.1 304 Not Modified\r\nCache-Control: max-age=120\r\nAge: 100\r\n\r\n")
	if resp := c.want("/api/x", 200, "body", "api-proxy; fwd=stale; fwd-status=304; stored", 2); resp.Header.Get("Age") != "100" {
		t.Errorf("Age: %s", resp.Header.Get("Age"))
	}
	c.skip(15 * time.Second)
	c.want("/api/x", 200, "body", hit, 2)
	c.skip(10 * time.Second)
	c.want("/api/x", 200, "body", "api-proxy; fwd=stale", 3)
}

// A HEAD whose GET's copy is stale has one of its own.
func TestHeadBesideAStaleGet(t *testing.T) {
	c := newCachedBench(t, nil)
	c.answer(reply("200 OK", "body", `ETag: "a"`, "Cache-Control: max-age=1"))
	c.want("/api/x", 200, "body", miss, 1)
	c.want(request("HEAD /api/x"), 200, "", hit, 1)
	c.skip(2 * time.Second)
	c.answer("HTTP/1.1 200 OK\r\nContent-Length: 4\r\nX-N: 2\r\nCache-Control: max-age=100\r\n\r\n")
	c.want(request("HEAD /api/x"), 200, "", "api-proxy; fwd=stale; stored", 2)
	if resp := c.want(request("HEAD /api/x"), 200, "", hit, 2); resp.Header.Get("X-N") != "2" || resp.ContentLength != 4 {
		t.Errorf("not the HEAD's copy: %v", resp.Header)
	}
	c.answer(errorReply)
	c.want("/api/x", 200, "body", "api-proxy; fwd=stale; fwd-status=503", 3)
}

// Copies outlast a time in which the cache is off, so a change then counts, too.
func TestChangeWhileOff(t *testing.T) {
	c := newCachedBench(t, nil)
	c.want("/api/x", 200, "{}", miss, 1)
	c.snap.Plans[0].Cache.Mode = cache.Off
	c.want(request("PUT /api/x", "Content-Length: 0"), 200, "{}", "api-proxy; fwd=bypass", 2)
	c.snap.Plans[0].Cache.Mode = cache.Default
	c.want("/api/x", 200, "{}", miss, 3)
}

// A copy has the fields that the provider sent, and no others.
func TestCopyHasNoOtherContentType(t *testing.T) {
	c := newCachedBench(t, nil)
	c.answer(reply("200 OK", "{}"))
	for range 2 {
		if resp, _ := c.get("/api/x"); resp.Header["Content-Type"] != nil {
			t.Errorf("%s: %v", resp.Header.Get("Cache-Status"), resp.Header)
		}
	}
}

// A part of a stale copy is answered, and the whole of it is asked for.
func TestRefreshOfAPart(t *testing.T) {
	c := newCachedBench(t, nil)
	c.answer(reply("200 OK", "old", "Cache-Control: max-age=1, stale-while-revalidate=60"))
	c.want("/api/x", 200, "old", miss, 1)
	c.skip(2 * time.Second)
	c.answer(reply("200 OK", "new", "Cache-Control: max-age=60"))
	if resp, body := c.do(request("GET /api/x", "Range: bytes=0-0")); resp.StatusCode != 206 || body != "o" {
		t.Errorf("%d %s", resp.StatusCode, body)
	}
	c.proxyIdle()
	if sent := *c.last.Load(); strings.Contains(sent, "Range") {
		t.Errorf("sent %s", sent)
	}
	c.want("/api/x", 200, "new", hit, 2)
}

// A request that may not store finds out that the copy still holds. Nobody else's
// copies suffer for that, and it changes nothing of them.
func TestConfirmedForOneThatMayNotStore(t *testing.T) {
	for _, passes := range []bool{false, true} {
		for _, field := range []string{"Cache-Control: no-store", "Cookie: a=b", "Authorization: Bearer x"} {
			c := newCachedBench(t, func(doc *config.Document) {
				api := doc.Providers["api"]
				api.Auth = config.Auth{Type: config.AuthNone, PassAuthorization: passes}
				doc.Providers["api"] = api
			})
			c.answer(reply("200 OK", "body", `ETag: "a"`, "Cache-Control: max-age=10", "X-N: 1"))
			c.want("/api/x", 200, "body", miss, 1)
			c.skip(11 * time.Second)
			c.answer("HTTP/1.1 304 Not Modified\r\nETag: \"a\"\r\nX-N: 2\r\nCache-Control: max-age=10\r\n\r\n")
			resp := c.want(request("GET /api/x", field), 200, "body", "api-proxy; fwd=stale; fwd-status=304", 2)
			if cs := resp.Header.Get("Cache-Status"); strings.Contains(cs, "stored") || resp.Header.Get("X-N") != "2" {
				t.Errorf("%s: %q, X-N %s", field, cs, resp.Header.Get("X-N"))
			}
			c.answer(errorReply)
			if resp := c.want(request("GET /api/x"), 200, "body", "api-proxy; fwd=stale; fwd-status=503", 3); resp.Header.Get("X-N") != "1" || resp.Header.Get("X-Degraded") != "cache" {
				t.Errorf("%s, and the next caller: %v", field, resp.Header)
			}
		}
	}
}

// What the answer says of everybody's copies counts, whoever asked; what it says to
// one Authorization does not.
func TestConfirmationThatForbids(t *testing.T) {
	for _, tc := range []struct {
		control string // of the 304
		field   string // of the request
		passes  bool   // the provider sees the caller's Authorization
		kept    bool
	}{
		{"no-store", "User-Agent: x", false, false},
		{"private", "User-Agent: x", false, false},
		{"no-store", "Cache-Control: no-store", false, false},
		{"private", "Cookie: a=b", false, false},
		{"private", "Authorization: Bearer x", false, false},
		{"private", "Authorization: Bearer x", true, true},
		{"no-store", "Authorization: Bearer x", true, true},
		{"max-age=60", "Authorization: Bearer x", true, true},
		{"private", "User-Agent: x", true, false},
	} {
		c := newCachedBench(t, func(doc *config.Document) {
			api := doc.Providers["api"]
			api.Auth = config.Auth{Type: config.AuthNone, PassAuthorization: tc.passes}
			doc.Providers["api"] = api
		})
		c.answer(reply("200 OK", "body", `ETag: "a"`, "Cache-Control: max-age=10"))
		c.want("/api/x", 200, "body", miss, 1)
		c.skip(11 * time.Second)
		c.answer("HTTP/1.1 304 Not Modified\r\nETag: \"a\"\r\nCache-Control: " + tc.control + "\r\n\r\n")
		c.want(request("GET /api/x", tc.field), 200, "body", "api-proxy; fwd=stale; fwd-status=304", 2)
		resp, _ := c.do(request("GET /api/x", "Cache-Control: only-if-cached, max-stale"))
		if kept := resp.StatusCode == 200; kept != tc.kept {
			t.Errorf("%+v: kept %v", tc, kept)
		}
	}
}

// A copy that needs no question is the answer while a breaker is half-open, too: what
// a probe would have needed and did not get is no reason to refuse.
func TestCopyThatNeedsNoQuestionWhileHalfOpen(t *testing.T) {
	for name, tc := range map[string]struct {
		control string // of the copy
		field   string // of the request
		age     time.Duration
		status  int // of the answer
	}{
		"fresh":                         {"max-age=3600", "User-Agent: x", time.Minute, 200},
		"the caller takes a stale one":  {"max-age=60", "Cache-Control: max-stale", 10 * time.Minute, 200},
		"refreshed in the background":   {"max-age=60, stale-while-revalidate=3600", "User-Agent: x", 10 * time.Minute, 200},
		"stale":                         {"max-age=60, stale-if-error=3600", "User-Agent: x", 10 * time.Minute, 0},
		"fresh, but the caller doubts":  {"max-age=3600", "Cache-Control: no-cache", time.Minute, 429},
		"too old for the caller's wish": {"max-age=60", "Cache-Control: max-stale=9", 10 * time.Minute, 0},
	} {
		for _, serve := range []bool{true, false} {
			c := newCachedBench(t, func(doc *config.Document) {
				doc.CircuitBreaker.FailureThreshold = 1
				doc.CircuitBreaker.HalfOpenRequests = 1
				doc.RateLimit.PerProvider = map[string]*config.Limit{"api": {Rate: mustRate(t, "1/h"), Burst: 2}}
				doc.Proxy.ServeStaleWhenLimited = serve
			})
			c.answer(reply("200 OK", "copy", `ETag: "a"`, "Cache-Control: "+tc.control))
			c.want("/api/x", 200, "copy", miss, 1)
			c.skip(tc.age)
			c.answer(errorReply)
			c.want("/api/y", 503, "busy", miss, 2) // opens the breaker, and takes the last token
			ask := request("GET /api/x", tc.field)
			if tc.status == 200 {
				c.want(ask, 200, "copy", hit, 2)
			}
			c.skip(31 * time.Second)
			want := tc.status
			if want == 0 {
				want = 429
				if serve && name != "too old for the caller's wish" {
					want = 200
				}
			}
			resp := c.want(ask, want, "*", "api-proxy; ", 2)
			if want == 200 && (resp.Header.Get("X-Degraded") != "cache" || !strings.HasSuffix(resp.Header.Get("Cache-Status"), "; detail=quota")) {
				t.Errorf("%s: %v", name, resp.Header)
			}
		}
	}
}

// What a change names is forgotten, too, if it is the provider's own (RFC 9111 §4.4).
func TestWhatAChangeNamesIsForgotten(t *testing.T) {
	for name, tc := range map[string]struct {
		field string
		want  bool
	}{
		"path":              {"Location: /things/7?a=1", true},
		"relative":          {"Location: things/7?a=1", true},
		"absolute":          {"Location: http://HOST/things/7?a=1", true},
		"content":           {"Content-Location: /things/7?a=1", true},
		"dots":              {"Location: /x/../things/7?a=1", true},
		"another one":       {"Location: /things/8", false},
		"without its query": {"Location: /things/7", false},
		"another host":      {"Location: http://other.test/things/7?a=1", false},
		"another scheme":    {"Location: https://HOST/things/7?a=1", false},
		"no reference":      {"Location: http://[::1/things/7", false},
		"empty":             {"Location: ", false},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCachedBench(t, nil)
			c.answer(reply("404 Not Found", "none"))
			c.want("/api/things/7?a=1", 404, "none", miss+"; stored", 1)
			c.want("/api/things/7?a=1", 404, "none", hit, 1)
			c.answer(reply("201 Created", "made", strings.Replace(tc.field, "HOST", c.upstream.addr, 1)))
			c.want(request("POST /api/things", "Content-Length: 0"), 201, "made", "api-proxy; fwd=method", 2)
			c.answer(reply("200 OK", "seven"))
			if tc.want {
				c.want("/api/things/7?a=1", 200, "seven", miss, 3)
			} else {
				c.want("/api/things/7?a=1", 404, "none", hit, 2)
			}
		})
	}
}

// A caller whose requests differ in fields that mean nothing to an API finds what is
// stored; so does everybody where the provider says that its answer is public, and for how long.
func TestWhatTellsRequestsApart(t *testing.T) {
	const own = "Cache-Control: public, max-age=60"
	for name, tc := range map[string]struct {
		answer, first, second string
		hit                   bool
		change                func(*config.Provider)
	}{
		"correlation id":           {"", "X-Correlation-Id: 1", "X-Correlation-Id: 2", true, nil},
		"idempotency key":          {"", "Idempotency-Key: 1", "Idempotency-Key: 2", true, nil},
		"amazon":                   {"", "X-Amzn-Trace-Id: 1", "X-Amzn-Trace-Id: 2", true, nil},
		"client hints":             {"", `Sec-CH-UA: "a"`, `Sec-CH-UA: "b"`, true, nil},
		"of its own":               {"", "X-Own: 1", "X-Own: 2", false, nil},
		"of its own, fresh":        {own, "X-Own: 1", "X-Own: 2", true, nil},
		"of its own, not public":   {"Cache-Control: max-age=60", "X-Own: 1", "X-Own: 2", false, nil},
		"named by Vary":            {own + "\r\nVary: X-Own", "X-Own: 1", "X-Own: 2", false, nil},
		"named by Vary, the same":  {own + "\r\nVary: X-Own", "X-Own: 1", "X-Own: 1", true, nil},
		"headers only":             {"ETag: \"a\"\r\n" + own, "X-Own: 1", "X-Own: 2", true, func(p *config.Provider) { p.CacheMode = config.CacheRFC9111 }},
		"ignored by configuration": {"", "X-Own: 1", "X-Own: 2", true, func(p *config.Provider) { p.CacheKey = &config.KeyRules{Ignore: []string{"X-O*"}} }},
		"added by configuration":   {"", "User-Agent: 1", "User-Agent: 2", false, func(p *config.Provider) { p.CacheKey = &config.KeyRules{Add: []string{"user-agent"}} }},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCachedBench(t, func(doc *config.Document) {
				if api := doc.Providers["api"]; tc.change != nil {
					tc.change(&api)
					doc.Providers["api"] = api
				}
			})
			fields := []string{}
			if tc.answer != "" {
				fields = append(fields, tc.answer)
			}
			c.answer(reply("200 OK", "first", fields...))
			c.want(request("GET /api/x", tc.first), 200, "first", miss+"; stored", 1)
			c.answer(reply("200 OK", "second", fields...))
			// Nodes share only what they would merge, before they know what the answer says.
			if tc.hit && (c.store == nil || tc.answer == "" || tc.first == tc.second) {
				c.want(request("GET /api/x", tc.second), 200, "first", hit, 1)
				return
			}
			c.want(request("GET /api/x", tc.second), 200, "second", "api-proxy; fwd=", 2)
			// Both are there now, each for its own.
			c.want(request("GET /api/x", tc.first), 200, "first", hit, 2)
			c.want(request("GET /api/x", tc.second), 200, "second", hit, 2)
		})
	}
}

// An answer that is not stored says why.
func TestWhyAnAnswerIsNotStored(t *testing.T) {
	for field, want := range map[string]string{
		"Set-Cookie: a=b": "set-cookie", "Cache-Control: no-store": "no-store", "Cache-Control: private": "private", "Vary: *": "vary",
		"Content-Type: text/event-stream": "event-stream",
	} {
		c := newCachedBench(t, nil)
		c.answer(reply("200 OK", "x", field))
		c.want("/api/x", 200, "x", miss+"; detail="+want, 1)
	}
	c := newCachedBench(t, nil)
	c.want(request("GET /api/x", "Cookie: a=b"), 200, "{}", miss+"; detail=credentials", 1)
	c.want(request("GET /api/x", "Cache-Control: no-store"), 200, "{}", miss+"; detail=request-no-store", 2)
}

// A provider's own limit is a lack of quota like ours.
func TestCopyForA429(t *testing.T) {
	for _, serve := range []bool{true, false} {
		c := newCachedBench(t, func(doc *config.Document) { doc.Proxy.ServeStaleWhenLimited = serve })
		c.want("/api/x", 200, "{}", miss, 1)
		c.skip(61 * time.Second)
		c.answer(reply("429 Too Many Requests", "slow down", "Retry-After: 9"))
		if !serve {
			c.want("/api/x", 429, "slow down", "api-proxy; fwd=stale", 2)
			continue
		}
		if resp := c.want("/api/x", 200, "{}", "api-proxy; fwd=stale; fwd-status=429; ttl=-", 2); resp.Header.Get("X-Degraded") != "cache" {
			t.Errorf("%v", resp.Header)
		}
		c.skip(60 * time.Second)
		c.want("/api/x", 429, "slow down", miss, 3) // too old
	}
}
