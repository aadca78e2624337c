package clustertest

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/dataplane/node"
	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/shared/config"
)

// EchoProvider configures a provider that responds with the path, the key and the number of
// PUTs that it has seen.
func EchoProvider(t *testing.T) (yaml, upstream string) {
	var puts atomic.Int64
	s := e2e.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut {
			puts.Add(1)
		}
		_, _ = io.WriteString(w, fmt.Sprint(r.URL.Path, " ", strings.TrimPrefix(r.Header.Get("X-Key"), "secret-"), " ", puts.Load()))
	}))
	return fmt.Sprintf(`
rate_limit: {}
proxy: {cache_ttl: 10m, shared_cache_wait: 1s}
plans: {big: {windows: {second: {limit: 100000, per: 1s}}}}
providers:
  echo: {prefix: /echo/, upstream: '%s', cache_mode: default, auth: {type: header, header: X-Key, value_env: ECHO_A}}
`, s.URL), s.URL
}

// EchoKeys gives node i the i-th key as ECHO_A, and all nodes "b" as ECHO_B. r may be nil.
func EchoKeys(r *e2e.Redis, keys ...string) func(*cluster.Options) {
	return func(o *cluster.Options) {
		before := o.Node
		o.Node = func(i int, o *node.Options) {
			before(i, o)
			env := map[string]string{"ECHO_A": "secret-" + keys[i], "ECHO_B": "secret-b"}
			o.Lookup = func(name string) (string, bool) { value, ok := env[name]; return value, ok }
		}
		if r != nil {
			InRedis(r)(o)
		}
	}
}

// Unlimited are limits that refuse nothing, whatever a node has been given of them,
// and copies that outlive every test.
const Unlimited = "rate_limit: {}\nproxy: {cache_ttl: 1h}\n"

// Have asks node i for a path and says whether it should come from its cache.
func (b *Bench) Have(i int, want bool, path string) {
	b.T.Helper()
	a := b.Get(b.URL(i) + path)
	if hit := strings.HasPrefix(a.Header.Get("Cache-Status"), "api-proxy; hit"); a.Status != http.StatusOK || hit != want {
		b.T.Errorf("node %d, %s: %d, from its cache %v, want %v", i, path, a.Status, hit, want)
	}
}

// Copies puts a copy of a path into the cache of every node.
func (b *Bench) Copies(path string) {
	b.T.Helper()
	for i := range b.Nodes {
		b.Get(b.URL(i) + path)
		b.Have(i, true, path)
	}
}

// Cached gives each node a cache of its own.
func Cached(o *cluster.Options) {
	o.Config.Proxy.CacheSize, o.Config.Proxy.SharedCache = 16<<20, config.SharedOff
}

// PurgeOutcome is what a purge answers.
type PurgeOutcome struct {
	ID                           string
	Nodes, Acknowledged, Entries int
	Done                         []struct {
		ID      string
		Entries int
	}
	Pending []struct{ ID, Reason string }
}

// Purge purges the caches of all nodes.
func (c *Admin) Purge(body, query string) (o PurgeOutcome) {
	c.T.Helper()
	Decode(c.T, c.API("POST", "/api/v1/cache/purge"+query, body).Body, &o)
	return o
}

// InRedis lets nodes share their cache there.
func InRedis(r *e2e.Redis) func(o *cluster.Options) {
	return func(o *cluster.Options) {
		before := o.Node
		o.Node = func(i int, o *node.Options) {
			before(i, o)
			lookup, redis := o.Lookup, r.Environment()
			o.Lookup = func(name string) (string, bool) {
				if value, ok := redis[name]; ok {
					return value, true
				}
				return lookup(name)
			}
		}
	}
}

// SharesAt waits until node i reaches the shared cache.
func (b *Bench) SharesAt(i int) {
	b.T.Helper()
	b.Eventually("the shared cache answers", func() bool { return b.Metric(b.URL(i), "api_proxy_shared_cache_up") == 1 })
}

// StartSharing starts a cluster whose nodes share their cache in NATS or, if r is not nil, in Redis.
// Unless a change says otherwise, they have time for it on a machine that is busy.
func StartSharing(t testing.TB, nodes int, yaml string, r *e2e.Redis, changes ...func(o *cluster.Options)) *Bench {
	t.Helper()
	changes = slices.Insert(changes, 0, func(o *cluster.Options) { o.Config.Proxy.SharedCacheWait = config.Duration(time.Second) })
	if r != nil {
		changes = append(changes, InRedis(r))
	}
	b := Start(t, nodes, HighLimits+yaml, changes...)
	for i := range nodes {
		b.SharesAt(i)
	}
	return b
}
