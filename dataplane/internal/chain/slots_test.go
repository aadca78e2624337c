package chain

import (
	"testing"

	"apiproxy.internal/dataplane/internal/codec/jsonrpc"
	"apiproxy.internal/shared/wire"
)

func TestOtherNodesKeepTheHeadForItsSlot(t *testing.T) {
	const epoch, began = 1_800_000_000 * second, minute
	s := NewSet(func() {})
	c := s.Use(began, 1, []byte("/p"), evm)
	c.Observe(began, View{Epoch: epoch}, "u", jsonrpc.Subject{About: jsonrpc.Newest}, jsonrpc.Evidence{})
	news := []wire.ChainNews{{Chain: 1, Lineage: []wire.Block{{Number: 7, Hash: 7}}, Slot: 12, Timestamp: (epoch + began) / second}}
	for _, step := range []struct{ polled, until int64 }{{began + second, began + 10*second}, {began + 10*second, began + 12*second}} {
		s.Hear(step.polled, step.polled, news, nil)
		if got := c.Stats().ConfirmedUntil; got != step.until {
			t.Errorf("after a poll at %d the head is confirmed until %d, want %d", step.polled, got, step.until)
		}
	}
	c.Observe(began+11*second, c.View(), "u", height, jsonrpc.Evidence{Number: 7, Hash: 8})
	if got := c.slotEnd(wire.Block{Number: 7, Hash: 7}); got != never {
		t.Errorf("a replaced head is kept until %d", got)
	}
}
