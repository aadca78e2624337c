package clients

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"apiproxy.internal/dataplane/node"
	"apiproxy.internal/shared/config"
)

// providerKey is known to the node and to direct callers only.
const providerKey = "provider-key-1234"

// serve starts an upstream and returns its URL.
func serve(t testing.TB, h http.Handler) string {
	t.Helper()
	s := httptest.NewServer(h)
	t.Cleanup(s.Close)
	return s.URL
}

// withBearer refuses requests without the provider's key.
func withBearer(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if r.Header.Get("Authorization") != "Bearer "+providerKey {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// startNode runs a catalog entry against a local upstream and returns the clients' base URL.
func startNode(t testing.TB, preset, upstream string, settings ...string) string {
	t.Helper()
	o := node.DefaultOptions()
	o.Source = func() (*config.Document, []config.Problem, string, error) {
		doc, warnings, err := config.Parse(fmt.Appendf(nil, "providers: {api: {preset: %s, prefix: /api/, upstream: %q}}\n%s", preset, upstream, strings.Join(settings, "\n")))
		return doc, warnings, "test", err
	}
	o.Listen, o.DataDir, o.LogDir, o.DrainDelay = "127.0.0.1:0", t.TempDir(), t.TempDir(), 0
	o.Lookup = func(name string) (string, bool) {
		if strings.HasSuffix(name, "_API_KEY") || name == "GITHUB_TOKEN" {
			return providerKey, true
		}
		return "", false
	}
	n, err := node.New(o)
	check(t, err)
	check(t, n.Start())
	t.Cleanup(func() { check(t, n.Stop(context.Background())) })
	return "http://" + n.Addr().String() + "/api/"
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// pair is the same client twice.
type pair[C any] struct{ direct, proxied C }

// agree makes a call directly and twice through the node, the second time for the cache. It
// returns the result as JSON.
func (p pair[C]) agree(t *testing.T, name string, call func(C) (any, error)) string {
	t.Helper()
	var want string
	for i, client := range []C{p.direct, p.proxied, p.proxied} {
		result, err := call(client)
		if err != nil {
			t.Fatalf("%s, call %d: %v", name, i, err)
		}
		got, err := json.Marshal(result)
		check(t, err)
		if i == 0 {
			want = string(got)
		}
		equal(t, name, string(got), want)
	}
	return want
}

func equal(t *testing.T, name, got, want string) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %s, want %s", name, got, want)
	}
}
