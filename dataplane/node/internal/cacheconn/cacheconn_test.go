package cacheconn

import (
	"testing"
	"time"

	"apiproxy.internal/dataplane/internal/cache/sharedcache"
	"apiproxy.internal/dataplane/internal/cache/tier"
	"apiproxy.internal/dataplane/internal/cache/tier/redistier"
	"apiproxy.internal/dataplane/internal/cache/tier/tiertest"
	"apiproxy.internal/dataplane/internal/member/bus"
	"apiproxy.internal/shared/config"
)

// environment looks variables up in a table.
func environment(of map[string]string) func(string) (string, bool) {
	return func(name string) (string, bool) {
		value, ok := of[name]
		return value, ok
	}
}

func TestRedisOptions(t *testing.T) {
	usual := redistier.Options{Host: "redis", Port: 6379, Timeout: time.Second, PoolSize: 100, Keepalive: 5 * time.Second}
	for name, tc := range map[string]struct {
		environment map[string]string
		want        redistier.Options
		enabled     bool
		problem     string
	}{
		"none":  {want: usual},
		"empty": {environment: map[string]string{"REDIS_ENABLED": "", "REDIS_PORT": ""}, want: usual},
		"all": {
			environment: map[string]string{
				"REDIS_ENABLED": "true", "REDIS_HOST": "cache.test", "REDIS_PORT": "6380", "REDIS_DB": "3", "REDIS_PASSWORD": "p",
				"REDIS_TLS": "1", "REDIS_TIMEOUT_MS": "250", "REDIS_POOL_SIZE": "8", "REDIS_KEEPALIVE_MS": "60000",
			},
			want: redistier.Options{
				Host: "cache.test", Port: 6380, DB: 3, Password: "p", TLS: true, Timeout: 250 * time.Millisecond, PoolSize: 8, Keepalive: time.Minute,
			},
			enabled: true,
		},
		"sentinels": {
			environment: map[string]string{
				"REDIS_HOST": "a:26379,b:26379", "REDIS_USERNAME": "u", "REDIS_SENTINEL_MASTER": "m", "REDIS_SENTINEL_USERNAME": "su", "REDIS_SENTINEL_PASSWORD": "sp",
			},
			want: redistier.Options{
				Host: "a:26379,b:26379", Port: 6379, Username: "u", Timeout: time.Second, PoolSize: 100, Keepalive: 5 * time.Second,
				Sentinel: redistier.Sentinel{Master: "m", Username: "su", Password: "sp"},
			},
		},
		"empty host": {environment: map[string]string{"REDIS_HOST": "a,"}, want: usual, problem: "REDIS_HOST"},
		"URL":        {environment: map[string]string{"REDIS_HOST": "redis://u:p@a"}, want: usual, problem: "REDIS_HOST"},
		"wrong port": {environment: map[string]string{"REDIS_ENABLED": "1", "REDIS_PORT": "65536"}, want: usual, enabled: true, problem: "REDIS_PORT"},
		"no number":  {environment: map[string]string{"REDIS_TIMEOUT_MS": "1s"}, want: usual, problem: "REDIS_TIMEOUT_MS"},
		"no switch":  {environment: map[string]string{"REDIS_ENABLED": "perhaps"}, want: usual, problem: "REDIS_ENABLED"},
	} {
		got, enabled, problems := RedisOptions(environment(tc.environment))
		if got != tc.want || enabled != tc.enabled {
			t.Errorf("%s: %+v, %v", name, got, enabled)
		}
		if len(problems) > 1 || (tc.problem == "") != (len(problems) == 0) || (tc.problem != "" && problems[0].Path != tc.problem) {
			t.Errorf("%s: %v", name, problems)
		}
	}
}

func TestWhereTheSharedCacheIs(t *testing.T) {
	redis := map[string]string{"REDIS_ENABLED": "true"}
	for _, tc := range []struct {
		setting     string
		environment map[string]string
		clustered   bool
		want        string
	}{
		{config.SharedAuto, nil, false, config.SharedOff},
		{config.SharedAuto, nil, true, config.SharedNATS},
		{config.SharedAuto, redis, true, config.SharedRedis},
		{config.SharedAuto, redis, false, config.SharedRedis},
		{config.SharedNATS, redis, true, config.SharedNATS},
		{config.SharedNATS, redis, false, config.SharedOff},
		{config.SharedRedis, nil, true, config.SharedRedis},
		{config.SharedOff, redis, true, config.SharedOff},
	} {
		n := &Conn{Lookup: environment(tc.environment)}
		if tc.clustered {
			n.NATS.URL = "nats://127.0.0.1:1"
		}
		doc := config.Default()
		doc.Proxy.SharedCache = tc.setting
		if got := n.sharedIn(doc); got.kind != tc.want || (got.redis != redistier.Options{}) != (tc.want == config.SharedRedis) {
			t.Errorf("%+v: %+v", tc, got)
		}
		doc.Proxy.CacheSize = 0
		if n.sharedIn(doc).kind != config.SharedOff {
			t.Errorf("%+v: shared without a cache of the node's own", tc)
		}
	}
}

// A shared cache that answers is not shown as up while the node must not use it.
func TestSharedCacheAwaitsPurges(t *testing.T) {
	var s Conn
	c := sharedcache.New(new(tiertest.Memory), sharedcache.Options{
		Purges: s.purges.Load, Wait: time.Second, Write: time.Second, Clock: func() int64 { return 1 }, Tell: func(bool, error) {},
	})
	defer c.Close()
	s.cache.Store(c)
	for _, purges := range []*tier.Purges{nil, noPurges} {
		s.purges.Store(purges)
		if g := s.Gauges(); g.AwaitsPurges != (purges == nil) {
			t.Errorf("purges %v: %+v", purges, g)
		}
	}
}

func TestLoneNodeStoresNoSecondCopyUnlessAsked(t *testing.T) {
	for _, tc := range []struct{ setting, redis, want string }{
		{config.SharedAuto, "false", config.SharedOff},
		{config.SharedAuto, "true", config.SharedRedis},
		{config.SharedRedis, "false", config.SharedRedis},
		{config.SharedNATS, "false", config.SharedNATS},
	} {
		lookup := environment(map[string]string{"REDIS_ENABLED": tc.redis})
		n := &Conn{Alone: true, NATS: bus.Options{URL: "nats://127.0.0.1:1"}, Lookup: lookup}
		doc := config.Default()
		doc.Proxy.SharedCache = tc.setting
		got := n.sharedIn(doc).kind
		if got != tc.want {
			t.Errorf("%+v: %s", tc, got)
		}
	}
}
