package redistier

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/rueidis"

	"apiproxy.internal/dataplane/internal/cache/tier"
	"apiproxy.internal/dataplane/internal/cache/tier/tiertest"
	"apiproxy.internal/shared/testkit/porttest"
	"apiproxy.internal/shared/testkit/waittest"
)

// acl is the rule that docs/operate/redis.md gives.
const acl = "~api-proxy:* &api-proxy:invalidate:* +@connection +select +mget +get +set +eval +evalsha +publish +subscribe +unsubscribe +role +cluster|slots +cluster|shards"

func (r *redis) address() string { return fmt.Sprint("127.0.0.1:", r.port) }

// do runs a command, given as words, as the default user, once the server listens.
func (r *redis) do(words ...any) string {
	r.t.Helper()
	var c rueidis.Client
	waittest.Until(r.t, "Redis has the expected state", func() bool {
		var err error
		c, err = rueidis.NewClient(rueidis.ClientOption{InitAddress: []string{r.address()}, ForceSingleClient: true, DisableCache: true})
		return err == nil
	})
	defer c.Close()
	reply, err := c.Do(context.Background(), c.B().Arbitrary(strings.Fields(fmt.Sprintln(words...))...).Build()).ToAny()
	if err != nil {
		r.t.Fatal(words, err)
	}
	return fmt.Sprint(reply)
}

// withUser starts a server that has the user of options.
func withUser(t *testing.T, args ...string) *redis {
	t.Helper()
	r := startRedis(t, append(args, "--repl-diskless-sync-delay", "0")...)
	r.do("ACL SETUSER proxy on >s3cret", acl)
	return r
}

func options(servers ...*redis) Options {
	var hosts []string
	for _, r := range servers {
		hosts = append(hosts, r.address())
	}
	return Options{Host: strings.Join(hosts, ", "), Username: "proxy", Password: "s3cret", Timeout: time.Second, PoolSize: 100, Keepalive: time.Minute}
}

func (o Options) opened(t *testing.T) tier.Store {
	t.Helper()
	s := Open(o)
	waittest.Until(t, "Redis has the expected state", func() bool { return ping(s) == nil })
	return s
}

// pair is two nodes, of which the second listens.
type pair struct {
	from, to *Store
	heard    atomic.Value
}

func newPair(t *testing.T, o Options) *pair {
	p := &pair{from: Open(o), to: Open(o)}
	t.Cleanup(p.from.Close)
	t.Cleanup(p.to.Close)
	p.to.Listen("to", func(m []byte) { p.heard.Store(string(m)) }, func() {})
	return p
}

// works waits until records in many slots and an invalidation get from one node to the other.
func (p *pair) works(t *testing.T, text string) {
	t.Helper()
	var records []tier.Record
	var keys []tier.Key
	for i := range 20 {
		keys = append(keys, tier.AnswerKey("", fmt.Append(nil, i)))
		records = append(records, tier.Record{Key: keys[i], Value: []byte(text), Keep: time.Minute})
	}
	waittest.Until(t, "Redis has the expected state", func() bool {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		if p.from.Put(ctx, records) != nil || p.from.Send(ctx, tier.AllNodes, [][]byte{[]byte(text)}) != nil || ping(p.to) != nil {
			return false
		}
		got, err := p.to.Get(ctx, keys)
		return err == nil && string(got[0]) == text && string(got[19]) == text && p.heard.Load() == text
	})
}

// The documented ACL is enough, and a single server has the key names of earlier releases.
func TestUser(t *testing.T) {
	t.Parallel()
	r := withUser(t)
	newPair(t, options(r)).works(t, "one")
	if got := r.do("GET", "api-proxy:"+tier.AnswerKey("", []byte("0")).String()); got != "one" {
		t.Errorf("the server has %q", got)
	}
	if clients := r.do("CLIENT LIST"); !strings.Contains(clients, "user=proxy") {
		t.Errorf("nobody is the user: %s", clients)
	}
	tiertest.Contract(t, options(r).opened)
}

// A demoted primary keeps its connections. It counts as unavailable, and the next is found.
func TestDemotedPrimary(t *testing.T) {
	t.Parallel()
	nobody := porttest.Port(t)
	a, b := withUser(t), withUser(t)
	b.do("REPLICAOF 127.0.0.1", nobody)
	p := newPair(t, options(a, b))
	p.works(t, "before")

	a.do("REPLICAOF 127.0.0.1", nobody)
	key := tier.AnswerKey("", nil)
	if err := p.from.Put(context.Background(), []tier.Record{{Key: key, Value: []byte("x"), Keep: time.Minute}}); err == nil {
		t.Fatal("a replica took a write")
	}
	waittest.Until(t, "Redis has the expected state", func() bool { // reads fail too, which is what gauges and log follow
		_, err := p.from.Get(context.Background(), []tier.Key{key})
		return err != nil && strings.Contains(err.Error(), "READONLY") && strings.Contains(err.Error(), "the primary")
	})
	if ping(p.to) == nil {
		t.Error("an idle node takes a replica for a primary")
	}

	b.do("REPLICAOF NO ONE")
	p.works(t, "after")
}

func TestSentinel(t *testing.T) {
	t.Parallel()
	a := withUser(t)
	b := withUser(t, "--replicaof", "127.0.0.1", fmt.Sprint(a.port))
	waittest.Until(t, "Redis has the expected state", func() bool { return strings.Contains(b.do("INFO replication"), "master_link_status:up") })
	sentinel := startRedis(t, "--sentinel")
	sentinel.do("ACL SETUSER watcher on >other allchannels +@all")
	sentinel.do("SENTINEL MONITOR cache 127.0.0.1", a.port, 1)
	sentinel.do("SENTINEL SET cache down-after-milliseconds 2000 failover-timeout 2000")
	waittest.Until(t, "Redis has the expected state", func() bool { return strings.Contains(sentinel.do("SENTINEL REPLICAS cache"), "master-link-status:ok") })

	o := options(&redis{port: porttest.Port(t)}, sentinel) // the first sentinel is down
	o.Sentinel = Sentinel{Master: "unknown", Username: "watcher", Password: "other"}
	wrong := Open(o)
	waittest.Until(t, "Redis has the expected state", func() bool { return strings.Contains(fmt.Sprint(ping(wrong)), "REDIS_SENTINEL_MASTER") })
	wrong.Close()

	o.Sentinel.Master = "cache"
	p := newPair(t, o)
	p.works(t, "before")
	a.stop()
	p.works(t, "after")
}

func TestCluster(t *testing.T) {
	t.Parallel()
	var all []*redis
	for range 4 {
		bus := porttest.Port(t)
		r := withUser(t, "--cluster-enabled", "yes", "--cluster-port", fmt.Sprint(bus), "--cluster-node-timeout", "2000")
		r.do("CLUSTER SET-CONFIG-EPOCH", len(all)+1)
		for _, other := range all {
			other.do("CLUSTER MEET 127.0.0.1", r.port, bus)
		}
		all = append(all, r)
	}
	for i, slots := range []string{"0 5000", "5001 10000", "10001 16383"} {
		all[i].do("CLUSTER ADDSLOTSRANGE", slots)
	}
	await := func(r *redis, command, want string) {
		waittest.Until(t, "Redis has the expected state", func() bool { return strings.Contains(r.do(command), want) })
	}
	for _, r := range all {
		await(r, "CLUSTER INFO", "cluster_state:ok")
	}
	first := all[0].do("CLUSTER MYID")
	all[3].do("CLUSTER REPLICATE", first)
	await(all[3], "INFO replication", "master_link_status:up")
	for _, r := range all {
		await(r, "CLUSTER NODES", "slave "+first)
	}

	o := options(all[0])
	t.Run("contract", func(t *testing.T) { tiertest.Contract(t, o.opened) })
	p := newPair(t, o)
	p.works(t, "before")
	all[0].stop()
	p.works(t, "after")
}

func TestServerName(t *testing.T) {
	for _, tc := range []struct{ hosts, address, want string }{
		{"cache.test", "cache.test:6379", "cache.test"},
		{"cache.test", "shard.test:6379", "shard.test"},
		{"cache.test", "192.0.2.1:6379", "cache.test"},
		{"cache.test,192.0.2.1", "192.0.2.1:6379", "192.0.2.1"},
		{"::1", "192.0.2.1:6379", "192.0.2.1"},
	} {
		if got := (Options{Host: tc.hosts, Port: 6379}).serverName(tc.address); got != tc.want {
			t.Errorf("%+v: %s", tc, got)
		}
	}
}
