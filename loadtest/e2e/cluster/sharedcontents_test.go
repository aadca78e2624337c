package cluster

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/shared/wire"
)

// Nothing of a key, an address or a caller is in the shared cache, or in what nodes say to
// Redis.
func TestSharedContents(t *testing.T) {
	test := func(t *testing.T, contents func() string, changes ...func(o *cluster.Options)) {
		b := clustertest.StartSharing(t, 2, "proxy: {cache_ttl: 60s, trusted_proxies: [127.0.0.1/32], unknown_callers: allow}", nil, changes...)
		plain := []string{"User-Agent", "canary-agent", "X-Forwarded-For", "203.0.113.77", "X-Request-ID", "canary-id"}
		for _, header := range [][]string{append(plain, "Authorization", "Bearer canary-token", "Cookie", "canary=1"), plain} {
			for _, path := range []string{"/coingecko/test", "/zerion/v1/test"} {
				if a, err := b.Try("GET", b.URL(0)+path, "", header...); err != nil || a.Status != 200 {
					t.Fatal(a, err)
				}
			}
			if a, err := b.Try("POST", b.URL(0)+"/alchemy", `{"jsonrpc":"2.0","id":"canary-call","method":"eth_chainId"}`, header...); err != nil || a.Status != 200 {
				t.Fatal(a, err)
			}
		}
		var all string
		b.Eventually("all is written", func() bool {
			all = contents()
			return strings.Contains(all, "coingecko") && strings.Contains(all, "zerion") && strings.Contains(all, "eth_chainId")
		})
		all = strings.ReplaceAll(all, "http://127.0.0.1:", "") // the providers of this test
		for _, secret := range []string{"canary", "203.0.113.77", "127.0.0.1", fakeprovider.DemoZerionKey, fakeprovider.DemoCoinGeckoKey, fakeprovider.DemoAlchemyKey} {
			if strings.Contains(all, secret) {
				t.Errorf("%q is in the shared cache", secret)
			}
		}
	}
	t.Run("redis", func(t *testing.T) {
		r := e2e.StartRedis(t)
		said := monitor(t, r)
		test(t, func() string { return r.Contents() + said() }, clustertest.InRedis(r))
	})
	t.Run("nats", func(t *testing.T) {
		s := startNATS(t)
		test(t, func() string {
			var all strings.Builder
			s.shared(t, func(m *jetstream.RawStreamMsg) { fmt.Fprintln(&all, m.Subject, m.Header, string(m.Data)) })
			return all.String()
		}, s.use)
	})
}

// monitor listens to what is said to Redis, without the addresses of the nodes that say it.
func monitor(t *testing.T, r *e2e.Redis) (said func() string) {
	t.Helper()
	cmd := exec.Command("redis-cli", "-p", r.Port, "monitor")
	var out e2e.Log
	cmd.Stdout = &out
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = cmd.Process.Kill(), cmd.Wait() })
	e2e.Eventually(t, "the monitor listens", func() bool { return strings.HasPrefix(out.String(), "OK") }, nil)
	return func() string {
		var all strings.Builder
		for line := range strings.Lines(out.String()) {
			if _, command, ok := strings.Cut(line, "] "); ok {
				all.WriteString(command)
			}
		}
		return all.String()
	}
}

// shared calls f with each message of the nodes' two buckets.
func (s *natsServer) shared(t *testing.T, f func(*jetstream.RawStreamMsg)) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	for _, bucket := range []string{wire.AnswersBucket, wire.ClaimsBucket} {
		stream, err := s.jetstream(t).Stream(ctx, wire.Stream(bucket))
		if err != nil {
			t.Fatal(err)
		}
		state := stream.CachedInfo().State
		for seq := state.FirstSeq; seq <= state.LastSeq; seq++ {
			if m, err := stream.GetMsg(ctx, seq); err == nil { // else it was replaced
				f(m)
			}
		}
	}
}

// jetstream is that of the controllers' account.
func (s *natsServer) jetstream(t *testing.T) jetstream.JetStream {
	t.Helper()
	nc, err := nats.Connect(s.forController)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nc.Close)
	js, err := jetstream.New(nc)
	if err != nil {
		t.Fatal(err)
	}
	return js
}
