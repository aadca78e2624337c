package chain

import (
	"testing"

	"apiproxy.internal/shared/wire"
)

func TestNoHeadIsConfirmedAfterAJump(t *testing.T) {
	s := NewSet(func() {})
	c := s.Use(minute, 1, []byte("/p"), evm)
	s.Hear(minute, minute, []wire.ChainNews{{Chain: 1, Lineage: []wire.Block{{Number: 7, Hash: 7}}}}, nil)
	before := c.confirmedUntil()
	s.DoubtHeads(minute)
	if after := c.confirmedUntil(); before <= minute || after > minute {
		t.Errorf("confirmed until %d before the jump, and until %d after it", before, after)
	}
}
