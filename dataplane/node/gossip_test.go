package node

import (
	"reflect"
	"testing"

	"apiproxy.internal/shared/wire"
)

func TestIdlePeerKeepsItsCounts(t *testing.T) {
	want := wire.ProviderStats{History: wire.History{Served: 2}, Paid: []wire.Paid{{Reason: "miss", Requests: 2}}}
	busy := want
	busy.Requests = 0.2
	got := withoutTraffic(wire.Stats{Providers: []wire.ProviderStats{busy}}).Providers[0]
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
