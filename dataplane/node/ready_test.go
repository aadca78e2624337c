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
		// A leader that gives it nothing does not keep it unready, and neither does losing that leader.
		b.hear(wire.Answer{Incarnation: b.incarnation, Epoch: 1, Nonce: b.clock(), Nodes: 1})
		m.slept.Add(int64(time.Minute))
		if why := b.Unready(); why != "" {
			t.Errorf("%s, after a leader: %q", yaml, why)
		}
	}
}
