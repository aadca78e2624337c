package leader

import (
	"slices"
	"testing"
	"time"

	"apiproxy.internal/shared/wire"
)

func TestRouteProbesAreRelayedWithTheirSender(t *testing.T) {
	s := lead(t, Restored{})
	s.pass(time.Second, func() {
		s.report("a", "a1", nil)
		s.report("b", "b1", nil)
	})
	s.pass(time.Millisecond, nil)
	s.report("a", "a1", func(r *wire.Report) {
		r.RouteProbes = slices.Repeat([]wire.RouteProbe{{Route: 9, Node: "c"}}, wire.MaxRouteProbes+1)
	})
	want := slices.Repeat([]wire.RouteProbe{{Route: 9, Node: "a"}}, wire.MaxRouteProbes)
	if !slices.Equal(s.last("b").RouteProbes, want) || s.last("a").RouteProbes != nil {
		t.Errorf("a hears %v, b %v", s.last("a").RouteProbes, s.last("b").RouteProbes)
	}
}
