package cluster

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"apiproxy.internal/dataplane/node"
	"apiproxy.internal/loadtest/cluster"
	"apiproxy.internal/loadtest/e2e"
)

// echoProvider configures a provider that responds with the path, the key and the number of
// PUTs that it has seen.
func echoProvider(t *testing.T) (yaml, upstream string) {
	var puts atomic.Int64
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut {
			puts.Add(1)
		}
		_, _ = io.WriteString(w, fmt.Sprint(r.URL.Path, " ", strings.TrimPrefix(r.Header.Get("X-Key"), "secret-"), " ", puts.Load()))
	}))
	t.Cleanup(s.Close)
	return fmt.Sprintf(`
rate_limit: {}
proxy: {cache_ttl: 10m, shared_cache_wait: 1s}
plans: {big: {windows: {second: {limit: 100000, per: 1s}}}}
providers:
  echo: {prefix: /echo/, upstream: '%s', auth: {type: header, header: X-Key, value_env: ECHO_A}}
`, s.URL), s.URL
}

// echoKeys gives node i the i-th key as ECHO_A, and all nodes "b" as ECHO_B. r may be nil.
func echoKeys(r *e2e.Redis, keys ...string) func(*cluster.Options) {
	return func(o *cluster.Options) {
		before := o.Node
		o.Node = func(i int, o *node.Options) {
			before(i, o)
			env := map[string]string{"ECHO_A": "secret-" + keys[i], "ECHO_B": "secret-b"}
			o.Lookup = func(name string) (string, bool) { value, ok := env[name]; return value, ok }
		}
		if r != nil {
			inRedis(r)(o)
		}
	}
}

// A write at one node removes the copy in another node's own cache, and no other.
func TestWriteInvalidatesOtherNodes(t *testing.T) {
	t.Parallel()
	test := func(t *testing.T, changes ...func(*cluster.Options)) {
		yaml, _ := echoProvider(t)
		b := start(t, 2, yaml, changes...)
		b.sharesAt(0)
		b.sharesAt(1)
		b.Get(b.URL(1) + "/echo/other")
		for i := range 50 {
			if got := b.Get(b.URL(1) + "/echo/x").Body; !strings.HasSuffix(got, fmt.Sprint(" ", i)) {
				t.Fatalf("after %d writes: %s", i, got)
			}
			b.Send("PUT", b.URL(0)+"/echo/x", "")
		}
		if got := b.Get(b.URL(1) + "/echo/other").Body; !strings.HasSuffix(got, " 0") {
			t.Errorf("another resource was invalidated: %s", got)
		}
	}
	each(t, func(t *testing.T, r *e2e.Redis) { test(t, echoKeys(r, "a", "a")) })
	t.Run("different keys", func(t *testing.T) { test(t, echoKeys(nil, "a", "c")) })
	t.Run("external nats", func(t *testing.T) { test(t, startNATS(t).use, echoKeys(nil, "a", "a")) })
}

// A response is served only under the prefix, upstreams and keys that it was fetched with.
func TestCacheFollowsProviderChanges(t *testing.T) {
	t.Parallel()
	yaml, upstream := echoProvider(t)
	b := start(t, 1, yaml, echoKeys(nil, "a"))
	b.sharesAt(0)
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
		{`{"prefix":"/echo/","upstream":"` + upstream + `","auth":{"type":"header","header":"X-Key","value_env":"ECHO_B"}}`, "/v1/x b 0", false},
		{`{"prefix":"/echo/v1/"}`, "/x b 0", false},
		{account("/one"), "/one/x b 0", false},
		{account("/two"), "/two/x b 0", false},
	} {
		b.change("PATCH", "/api/v1/config?wait=30s", `{"providers":{"echo":`+step.patch+`}}`)
		if step.want == "" {
			continue
		}
		const written = `api_proxy_shared_cache_answers_total{result="written"}`
		before := b.metric(b.URL(0), written)
		var a e2e.Answer
		b.Eventually("the provider is served", func() bool { a = b.Get(b.URL(0) + "/echo/v1/x"); return a.Status == 200 })
		if how := a.Header.Get("Cache-Status"); a.Body != step.want || strings.Contains(how, "hit") != step.hit {
			t.Fatalf("after %s: %q (%s), want %q", step.patch, a.Body, how, step.want)
		}
		b.Eventually("the response is shared", func() bool { return step.hit || b.metric(b.URL(0), written) > before })
	}
}

// Standalone nodes on one Redis share if and only if their keys are equal.
func TestStandaloneNodesShareByKey(t *testing.T) {
	t.Parallel()
	yaml, _ := echoProvider(t)
	c := e2e.Start(t, 3, yaml, echoKeys(e2e.StartRedis(t), "a", "c", "a"))
	b := &bench{c, &client{Client: c.Client}}
	for i, want := range []string{"/x a 0", "/x c 1", "/x a 0"} {
		b.sharesAt(i)
		if got := b.Get(b.URL(i) + "/echo/x").Body; got != want {
			t.Errorf("node %d: %q, want %q", i, got, want)
		}
		b.Send("PUT", b.URL(i)+"/echo/other", "") // so that a new response differs
	}
}
