package cluster

import (
	"strings"
	"testing"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/cachetest"
	"apiproxy.internal/loadtest/internal/clustertest"
)

// A response is served only under the prefix, upstreams and keys that it was fetched with.
func TestCacheFollowsProviderChanges(t *testing.T) { e2e.Virtual(t, testCacheFollowsProviderChanges) }

func testCacheFollowsProviderChanges(t *testing.T) {
	yaml, upstream := clustertest.EchoProvider(t)
	b := start(t, 1, yaml, clustertest.EchoKeys(nil, "a"))
	b.SharesAt(0)
	account := func(base string) string {
		return `{"plan":"big","auth":{"value_env":null},"accounts":{"main":{"keys":[{"value_env":"ECHO_B"}],"upstream":"` + upstream + base + `"}}}`
	}
	for _, step := range []struct {
		patch, want string
		hit         bool
	}{
		{`{"retry":{"times":4}}`, "/v1/x a 0", false},
		{`{"retry":{"times":3}}`, "/v1/x a 0", true},
		{`null`, "", false},
		{`{"prefix":"/echo/","upstream":"` + upstream + `","cache_mode":"default","auth":{"type":"header","header":"X-Key","value_env":"ECHO_B"}}`, "/v1/x b 0", false},
		{`{"prefix":"/echo/v1/"}`, "/x b 0", false},
		{account("/one"), "/one/x b 0", false},
		{account("/two"), "/two/x b 0", false},
	} {
		b.Change("PATCH", "/api/v1/config?wait=30s", `{"providers":{"echo":`+step.patch+`}}`)
		if step.want == "" {
			continue
		}
		const written = `api_proxy_shared_cache_answers_total{result="written"}`
		before := b.Metric(b.URL(0), written)
		var a e2e.Answer
		b.Eventually("the provider is served", func() bool { a = b.Get(b.URL(0) + "/echo/v1/x"); return a.Status == 200 })
		if how := a.Header.Get("Cache-Status"); a.Body != step.want || strings.Contains(how, "hit") != step.hit {
			t.Fatalf("after %s: %q (%s), want %q", step.patch, a.Body, how, step.want)
		}
		b.Eventually("the response is shared", func() bool { return step.hit || b.Metric(b.URL(0), written) > before })
	}
}

func TestSharedCacheInNATS(t *testing.T) {
	for name, test := range cachetest.Cases {
		e2e.RunVirtual(t, name, func(t *testing.T) { test(t, nil) })
	}
}

func TestWriteInvalidatesOtherNodes(t *testing.T) {
	for name, key := range map[string]string{"nats": "a", "different keys": "c"} {
		e2e.RunVirtual(t, name, func(t *testing.T) { cachetest.WriteInvalidates(t, clustertest.EchoKeys(nil, "a", key)) })
	}
}
