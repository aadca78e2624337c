package node

import (
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/dataplane/internal/sys/clock"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/wire"
)

// A young node that has its shares stays ready when the leader falls silent: a load balancer
// would send its requests to nodes whose shares cannot grow.
func TestReadyAfterTheLeaderIsLost(t *testing.T) {
	var now atomic.Int64
	frozen := clock.Source{Read: func() (wall, mono int64) { return now.Load(), now.Load() }, Boot: now.Load}
	b := start(t, func(o *Options) { o.NATSURL, o.clocks = noNATS, frozen })
	b.follow(entry(t, 5, b.upstream, "rate_limit: {global: {rate: 1000}}\n"))
	hear := func(limits map[string]quota.Answer) {
		b.hear(wire.Answer{Incarnation: b.incarnation, Epoch: 1, Nonce: b.clock(), Nodes: 1, Revision: 5, Limits: limits})
	}
	now.Add(int64(100 * time.Millisecond))
	if b.Unready() == "" {
		t.Error("ready without a share")
	}
	for seq := range uint64(2) {
		hear(map[string]quota.Answer{config.GlobalLimit: {
			Term: 1, Seq: seq, Nonce: b.clock(), Lease: 600 * quota.Second, TargetRate: quota.PerSecond, Reserve: quota.Token,
			Granted: quota.Sum{Rate: quota.PerSecond * seq, Capacity: quota.Token * seq},
		}})
	}
	for step := range 40 {
		if step == 5 {
			hear(nil) // an idle lease is renewed less often than the leader is heard
		}
		if why := b.Unready(); why != "" {
			t.Fatalf("after %v: %s", time.Duration(b.clock()), why)
		}
		now.Add(int64(100 * time.Millisecond))
	}
}

// Only limits of the configuration in force count for how the node stands: nobody
// answers for one that was taken out, so its lease ends. Put back, it counts again.
func TestLimitsInForceCount(t *testing.T) {
	m := new(machine)
	b := start(t, func(o *Options) { o.NATSURL, o.clocks = noNATS, m.clocks() })
	both := "rate_limit: {global: {rate: 1000}, per_provider: {up: {rate: 1000}}}\n"
	seq := uint64(0)
	hear := func(limits ...string) {
		a := wire.Answer{Incarnation: b.incarnation, Epoch: 1, Nonce: b.clock(), Nodes: 1, Revision: 9, Limits: make(map[string]quota.Answer)}
		for _, name := range limits {
			a.Limits[name] = quota.Answer{Term: 1, Seq: seq, Nonce: a.Nonce, Lease: 10 * quota.Second, TargetRate: quota.PerSecond, Reserve: quota.Token,
				Granted: quota.Sum{Rate: quota.PerSecond * min(seq, 1), Capacity: quota.Token * min(seq, 1)}}
		}
		seq++
		b.hear(a)
	}
	stands := func(when, mode string, settled bool) {
		t.Helper()
		if b.mode() != mode || b.Settled() != settled {
			t.Errorf("%s: %s, settled %v; want %s, %v", when, b.mode(), b.Settled(), mode, settled)
		}
	}
	global, up := config.GlobalLimit, config.ProviderLimit("up")
	b.follow(entry(t, 5, b.upstream, both))
	stands("nothing is heard", status.ClosedMode, false)
	hear(global, up)
	hear(global, up)
	stands("both are answered", status.Leased, true)
	b.follow(entry(t, 6, b.upstream, "rate_limit: {global: {rate: 1000}}\n"))
	for range 12 {
		m.slept.Add(int64(time.Second))
		hear(global)
	}
	stands("one is taken out", status.Leased, true)
	b.follow(entry(t, 7, b.upstream, both))
	stands("it is put back", status.ClosedMode, false)
}

// A new node gets tokens from the pool at once, but a rate only when the other nodes have returned
// some. Until then it would refuse everything if the leader became unavailable.
func TestTokensWithoutARateAreNoShare(t *testing.T) {
	m := new(machine)
	b := start(t, func(o *Options) { o.NATSURL, o.clocks = noNATS, m.clocks() })
	b.follow(entry(t, 5, b.upstream, "rate_limit: {global: {rate: 1000}}\n"))
	for seq, granted := range []quota.Sum{
		{},
		{Capacity: 100 * quota.Token, Tokens: 100 * quota.Token},
		{Capacity: 100 * quota.Token, Tokens: 100 * quota.Token, Rate: quota.PerSecond},
	} {
		response := quota.Answer{Term: 1, Seq: uint64(seq), Nonce: b.clock(), Lease: 10 * quota.Second, TargetRate: int64(granted.Rate), Granted: granted}
		b.hear(wire.Answer{Incarnation: b.incarnation, Epoch: 1, Nonce: response.Nonce, Nodes: 1, Revision: 5, Limits: map[string]quota.Answer{config.GlobalLimit: response}})
		if b.Settled() != (granted.Rate > 0) {
			t.Errorf("with %+v the node is settled: %v", granted, b.Settled())
		}
	}
}
