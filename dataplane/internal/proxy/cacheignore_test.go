package proxy

import (
	"strings"
	"testing"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/explain"
)

func TestCacheIgnore(t *testing.T) {
	const cdn = "max-age=30, public, must-revalidate, s-maxage=60"
	both := []string{config.IgnoreMustRevalidate, config.IgnoreSetCookie}
	for name, row := range map[string]struct {
		ignore, drop []string
		control      string
		hit, stale   bool
	}{
		"default":          {nil, nil, "max-age=60", false, false},
		"cookie ignored":   {both[1:], nil, "max-age=60", true, true},
		"cookie dropped":   {nil, []string{"Set-Cookie"}, "max-age=60", true, true},
		"revalidated":      {both[1:], nil, cdn, true, false},
		"both":             {both, nil, cdn, true, true},
		"private ignored":  {[]string{config.IgnoreSetCookie, config.IgnorePrivate}, nil, "private, max-age=60", true, true},
		"no-cache":         {both, nil, "no-cache", false, false},
		"no-cache ignored": {[]string{config.IgnoreSetCookie, "no-cache"}, nil, "no-cache", true, true},
		"no-store":         {[]string{config.IgnoreSetCookie, "no-cache"}, nil, "no-cache, no-store", false, false},
		"private":          {both, nil, "private, max-age=60", false, false},
	} {
		b := newCachedBench(t, func(doc *config.Document) {
			api := doc.Providers["api"]
			api.CacheIgnore, api.ResponseFields = row.ignore, &config.FieldRules{Drop: row.drop}
			doc.Providers["api"] = api
		})
		b.answer(reply("200 OK", "{}", "Cache-Control: "+row.control, "Set-Cookie: bot=1"))
		b.get("/api/x")
		b.answer(errorReply)
		b.skip(45 * time.Second)
		if resp, _ := b.get("/api/x"); (b.asked.Load() == 1) != row.hit || resp.Header.Get("Set-Cookie") != "" {
			t.Errorf("%s: want hit %t and no cookie, got %v", name, row.hit, resp.Header)
		}
		b.skip(45 * time.Second)
		if resp, _ := b.get("/api/x"); (resp.Header.Get("X-Degraded") == "cache") != row.stale {
			t.Errorf("%s: want stale %t, got %v", name, row.stale, resp.Header)
		}
	}
}

func TestResponseToACallersCredentialsStaysPrivate(t *testing.T) {
	b := newCachedBench(t, func(doc *config.Document) {
		api := doc.Providers["api"]
		api.CacheIgnore = []string{config.IgnorePrivate}
		api.Auth = config.Auth{Type: config.AuthNone, PassAuthorization: true}
		doc.Providers["api"] = api
	})
	b.answer(reply("200 OK", "{}", "Cache-Control: private, max-age=60, s-maxage=60"))
	for _, fields := range [][]string{{"Authorization: Bearer ann"}, nil, {"Authorization: Bearer bob"}} {
		b.do(request("GET /api/x", fields...))
		b.proxyIdle()
	}
	if got := b.asked.Load(); got != 3 {
		t.Errorf("%d of 3 requests were sent", got)
	}
}

func TestExplainNamesCacheIgnore(t *testing.T) {
	for control, want := range map[string]bool{"no-cache": true, "no-cache\r\nETag: \"a\"": true, "no-cache, no-store": false, "max-age=0": false} {
		b := newCachedBench(t, func(*config.Document) {})
		b.answer(reply("200 OK", "{}", "Cache-Control: "+control))
		resp, _ := b.get("/api/x")
		b.proxyIdle()
		if want && !b.explained(resp.Header.Get("X-Proxy-Request-Id")).Cache.NoCache {
			t.Errorf("%s: the request's explanation lacks the header", control)
		}
		said := say(b.preview(explain.Question{Target: "/api/x"}))
		if strings.Contains(said, "cache_ignore") != want {
			t.Errorf("%s: %s", control, said)
		}
	}
}
