package node

import (
	"strings"
	"testing"
	"time"

	"apiproxy.internal/shared/wire"
)

func TestReadinessWithoutALeader(t *testing.T) {
	const plan = "plans: {p: {windows: {w: {limit: 5, per: month}}}}\n"
	const upstream = "upstream: 'http://127.0.0.1:1'"
	for yaml, ready := range map[string]bool{
		"rate_limit: {global: {rate: 10}}\nproviders: {a: {" + upstream + "}}":                  false,
		"rate_limit: {per_provider: {a: {rate: 10}}}\nproviders: {a: {" + upstream + "}}":       false,
		unlimited + plan + "providers: {a: {" + upstream + ", plan: p}}":                        false,
		unlimited + plan + "providers: {a: {" + upstream + ", plan: p}, b: {" + upstream + "}}": true,
		"rate_limit: {global: {rate: 10, enforce: false}}\nproviders: {a: {" + upstream + "}}":  true,
		"rate_limit: {per_ip: {rate: 10}}\nproviders: {a: {" + upstream + "}}":                  true,
	} {
		m := new(machine)
		b := start(t, func(o *Options) {
			doc := new(text)
			doc.set(yaml)
			o.NATSURL, o.Source, o.clocks, o.DrainTimeout = noNATS, doc.source, m.clocks(), 0
		})
		m.slept.Add(int64(time.Minute))
		if why := b.Unready(); (why == "") != ready || (!ready && !strings.Contains(why, "no controller")) {
			t.Errorf("%s: %q", yaml, why)
		}
		// A leader that gives it nothing is no better than none.
		b.hear(wire.Answer{Incarnation: b.incarnation, Epoch: 1, Nonce: b.clock(), Nodes: 1})
		m.slept.Add(int64(time.Minute))
		if why := b.Unready(); (why == "") != ready || (!ready && !strings.Contains(why, "has not given")) {
			t.Errorf("%s, after a leader: %q", yaml, why)
		}
	}
}

func TestReadinessWaitsForTheControllerOfTheSameProcess(t *testing.T) {
	for name, c := range map[string]struct {
		alone, led, ready bool
		after             time.Duration
	}{
		"a node of a cluster":        {ready: true},
		"before the first response":  {alone: true, after: waitWithoutLeader},
		"after the first response":   {alone: true, led: true, ready: true},
		"a controller that is stuck": {alone: true, after: waitForOwnLeader, ready: true},
	} {
		m := new(machine)
		b := start(t, func(o *Options) {
			o.NATSURL, o.Alone, o.clocks, o.DrainTimeout = noNATS, c.alone, m.clocks(), 0
		})
		if !b.Settled() {
			t.Fatalf("%s: the node must look settled, as after a restart", name)
		}
		m.slept.Add(int64(c.after))
		if c.led {
			b.hear(wire.Answer{Incarnation: b.incarnation, Epoch: 1, Nonce: b.clock(), Nodes: 1})
		}
		if why := b.Unready(); (why == "") != c.ready {
			t.Errorf("%s: %q", name, why)
		}
	}
}
