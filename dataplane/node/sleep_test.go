package node

import (
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/dataplane/internal/sys/clock"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/host"
	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/wire"
)

// machine is the one below, but that it can sleep: its wall clock and its boot
// clock are ahead then, its monotonic clock is not.
type machine struct{ slept atomic.Int64 }

func (m *machine) clocks() clock.Source {
	return clock.Source{
		Read: func() (wall, mono int64) {
			wall, mono = readClocks()
			return wall + m.slept.Load(), mono
		},
		Boot: func() int64 { return host.BootClock() + m.slept.Load() },
	}
}

// A node whose lease ended while the machine slept refuses from the first request
// on: also those that are served before any of its loops has run again.
func TestNodeWakesWithoutLease(t *testing.T) {
	m := new(machine)
	up := newUpstream(t)
	b := start(t, func(o *Options) {
		doc := new(text)
		doc.set("rate_limit: {global: {rate: 100, burst: 1000}}\n" + up.provider())
		o.NATSURL, o.Source, o.clocks = noNATS, doc.source, m.clocks()
	})
	given := quota.Answer{Term: 1, Lease: 600 * quota.Second, Reserve: quota.MaxCapacity, TargetRate: quota.MaxRate}
	for range 2 { // a new leader hands nothing over with its first answer
		given.Nonce = b.clock()
		b.hear(wire.Answer{
			Incarnation: b.incarnation, Epoch: 1, Nonce: given.Nonce, Nodes: 1,
			Limits: map[string]quota.Answer{config.GlobalLimit: given},
		})
		given.Seq++
		given.Granted = quota.Sum{Rate: 100 * quota.PerSecond, Capacity: 1000 * quota.Token, Tokens: 1000 * quota.Token}
	}
	take := func() bool { return b.inForce().Global.Take(b.clock()).OK }
	if !take() {
		t.Fatal("nothing is admitted with a lease")
	}
	m.slept.Add(int64(700 * time.Second))
	admitted := 0
	for range 1000 {
		if take() {
			admitted++
		}
	}
	if admitted > 0 {
		t.Errorf("%d of 1000 requests were admitted after a sleep of 700 s, on a lease of 600 s", admitted)
	}
	if resp, body := b.get("/up/x"); resp.StatusCode != http.StatusTooManyRequests {
		t.Errorf("%d %s", resp.StatusCode, body)
	}
}
