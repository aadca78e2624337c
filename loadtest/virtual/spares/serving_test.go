package spares

import (
	"slices"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/wire"
)

// wantServing checks the status, its problem, and the first node's gauge.
func (b *bench) wantServing(want wire.Serving) {
	b.t.Helper()
	doc := b.Nodes[0].Status()
	if b.nodes > 1 {
		doc = b.Controller.Status()
	}
	var got wire.Serving
	if c := doc.Providers["api"].Chain; c != nil {
		got = c.Serving
	}
	if (got.Since == 0) != (got.Former == "") || got.Since > time.Now().UnixMilli() {
		b.t.Errorf("the term is %#v", got)
	}
	got.Since = 0
	if got != want {
		b.t.Errorf("got %#v, want %#v", got, want)
	}
	isListed := slices.ContainsFunc(doc.Problems, func(p status.Problem) bool {
		return p.Kind == "upstream_replaced" && slices.Equal(p.Subjects, []string{"api"})
	})
	series := e2e.Series(b.t, b.Client.Get(b.URL(0)+"/metrics").Body)
	gauge, hasGauge := series[`api_proxy_chain_failover{provider="api",upstream="`+want.Upstream+`"}`]
	if isFailover := want.Replaces != ""; isListed != isFailover || (gauge == 1) != isFailover || hasGauge != (want.Upstream != "") {
		b.t.Errorf("the gauge is %v (present: %v), and the problems are %+v", gauge, hasGauge, doc.Problems)
	}
}

func TestStatusSaysWhichUpstreamServes(t *testing.T) {
	failed := wire.Serving{Upstream: "api/spare", Place: 2, Former: "api", Reason: "failed", Replaces: "api"}
	traffic := func(b *bench, seconds int) { every(sec, seconds, b.waiting(patient).withNoCache().balance) }
	onOneAndThree(t, "a hang and its end", func(_ *testing.T, b *bench) {
		takes := b.first.takes(latency)
		b.start(alchemyFree)
		traffic(b, 35)
		b.wantServing(wire.Serving{Upstream: "api", Place: 1, Reason: "first"})
		takes(forever)
		traffic(b, 15)
		b.wantServing(failed)
		takes(latency)
		traffic(b, 60)
		b.wantServing(wire.Serving{Upstream: "api", Place: 1, Former: "api/spare", Reason: "preferred"})
	})
	run(t, "far behind", 1, func(_ *testing.T, b *bench) {
		b.first.lag = 500
		b.start(alchemyFree)
		traffic(b, 15)
		b.wantServing(wire.Serving{Upstream: "api/spare", Place: 2, Former: "api", Reason: "behind", Replaces: "api"})
	})
	run(t, "a rarely used chain, until it is idle", 1, func(_ *testing.T, b *bench) {
		takes := b.first.takes(forever)
		b.start(alchemyFree)
		every(sec, 10, func(i int) response { return b.send("/api/other", about(getBalance, i)) })
		takes(latency)
		traffic(b, 30)
		b.wantServing(failed)
		pause(5 * time.Minute)
		b.wantServing(wire.Serving{})
	})
	run(t, "a spent month is no failover", 1, func(_ *testing.T, b *bench) {
		b.first.fail(monthSpent)
		b.start(alchemyFree)
		traffic(b, 15)
		b.wantServing(wire.Serving{Upstream: "api/spare", Place: 2, Former: "api", Reason: "failed"})
	})
	run(t, "most_left is no failover", 1, func(_ *testing.T, b *bench) {
		b.start(alchemyFree + ", pick: most_left")
		b.spendMonth()
		traffic(b, 15)
		if s := b.Nodes[0].Status().Providers["api"].Chain.Serving; s.Upstream != "api/spare" || s.Replaces != "" {
			b.t.Errorf("got %#v", s)
		}
	})
}
