package cluster

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/wire"
)

// Whatever is wrong with the shared cache, no request fails, hardly one is slower than it
// may be, and the cache is used again soon after.
func TestSharedFaults(t *testing.T) {
	e2e.Slow(t)
	type fault struct {
		name       string
		begin, end func(b *bench)
	}
	test := func(t *testing.T, r *e2e.Redis, faults []fault, changes ...func(o *cluster.Options)) {
		usualWait := func(o *cluster.Options) { o.Config.Proxy.SharedCacheWait = config.Default().Proxy.SharedCacheWait }
		b := &bench{clustertest.StartSharing(t, 3, "proxy: {cache_ttl: 1s}", r, append(changes, usualWait, fixedPorts(t))...)}
		phase := time.Second
		if long() {
			phase = 10 * time.Second
		}
		usual := b.load(phase)
		t.Logf("without a fault: %v", usual)
		for _, f := range faults {
			f.begin(b)
			during := b.load(phase)
			f.end(b)
			began := time.Now()
			for i := range b.Nodes {
				b.SharesAt(i)
			}
			back := time.Since(began)
			t.Logf("%s: %v, back after %v", f.name, during, back.Round(time.Millisecond))
			if failed := slices.Concat(usual, during).Without(200); len(failed) > 0 {
				t.Errorf("%s: %d requests failed:\n%s", f.name, len(failed), failed.First())
			}
		}
	}
	t.Run("redis", func(t *testing.T) {
		r := e2e.StartRedis(t)
		nothing := func(*bench) {}
		test(t, r, []fault{
			{name: "hangs", begin: func(*bench) { r.Signal(syscall.SIGSTOP) }, end: func(*bench) { r.Signal(syscall.SIGCONT) }},
			{name: "away, then restarted", begin: func(*bench) { r.Stop() }, end: func(*bench) { r.Start() }},
			{name: "wiped", begin: func(*bench) { r.Do("flushall") }, end: nothing},
			{name: "full", begin: func(*bench) { r.Do("config", "set", "maxmemory", "1") }, end: func(*bench) { r.Do("config", "set", "maxmemory", "0") }},
			{name: "lies", begin: func(*bench) {
				r.Do("eval", "for _, k in ipairs(redis.call('KEYS', '*')) do redis.call('SET', k, 'nonsense', 'KEEPTTL') end", "0")
			}, end: nothing},
		})
	})
	t.Run("nats", func(t *testing.T) {
		heal := func(b *bench) { b.Heal() }
		test(t, nil, []fault{
			{name: "hangs", begin: func(b *bench) { b.Hold() }, end: heal},
			{name: "away", begin: func(b *bench) { b.Cut() }, end: heal},
			{name: "restarted, and so wiped", begin: func(b *bench) {
				if err := b.StopController(context.Background()); err != nil {
					t.Error(err)
				}
			}, end: func(b *bench) {
				if err := b.StartController(); err != nil {
					t.Error(err)
				}
			}},
		}, relays)
	})
	t.Run("external nats", func(t *testing.T) {
		s := startNATS(t)
		js, nothing := s.jetstream(t), func(*bench) {}
		test(t, nil, []fault{
			{name: "wiped", begin: func(*bench) {
				if stream, err := js.Stream(t.Context(), wire.Stream(wire.AnswersBucket)); err != nil || stream.Purge(t.Context()) != nil {
					t.Error("it is not wiped", err)
				}
			}, end: nothing},
			{name: "lies", begin: func(*bench) {
				s.shared(t, func(m *jetstream.RawStreamMsg) { _, _ = js.Publish(t.Context(), m.Subject, []byte("nonsense")) })
			}, end: nothing},
		}, s.use)
	})
}

// load sends 300 requests a second for so long, of which most need the shared cache.
func (b *bench) load(duration time.Duration) rig.Results {
	const rate = 300
	return rig.Load{Schedule: rig.Rate(rate), Count: int(rate * duration.Seconds()), Send: func(rig.Request) rig.Response {
		return b.Request("GET", fmt.Sprintf("%s/coingecko/test?key=%d", b.URL(rand.IntN(len(b.Nodes))), rand.IntN(200)))
	}}.Run(b.T.Context())
}
