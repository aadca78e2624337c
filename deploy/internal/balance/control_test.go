package balance

import (
	"context"
	"net/netip"
	"slices"
	"testing"
)

func TestShuffledControllersCauseNoReload(t *testing.T) {
	addrs := []netip.Addr{netip.MustParseAddr("127.0.0.2"), netip.MustParseAddr("127.0.0.3")}
	b := balancer{settings: Settings{Control: "controllers:8090", lookup: func(context.Context, string, string) ([]netip.Addr, error) {
		slices.Reverse(addrs)
		return addrs, nil
	}}}
	if first, second := b.look(t.Context()).Control, b.look(t.Context()).Control; first == "" || first != second {
		t.Errorf("%q, and then %q", first, second)
	}
}
