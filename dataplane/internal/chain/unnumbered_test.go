package chain

import (
	"fmt"
	"testing"
	"time"

	"apiproxy.internal/shared/wire"
)

// The news has no upstream, as that of 0.13.0.
func TestBlockTimeEndsTheDoubtOfANonce(t *testing.T) {
	const epoch, shownAt, now = 1_700_000_000, 100 * second, 101 * second
	for name, tc := range map[string]struct {
		chainID      uint64
		parent, head int64 // seconds
		mayLack      bool
	}{
		"a later block":          {8453, 99, 101, false},
		"the same second":        {8453, 98, 100, true},
		"an earlier block":       {8453, 83, 95, true},
		"a block of the future":  {8453, 108, 110, true},
		"the block of that slot": {1, 83, 95, false},
		"the slot before":        {1, 71, 83, true},
		"a fork without slots":   {1, 94, 95, true},
	} {
		set := NewSet(nil)
		c := set.Use(0, 1, []byte("/"), Settings{EVM: true, Upstreams: []string{"first", "spare"}})
		c.upstream("spare").chainID = tc.chainID
		set.Hear(shownAt, shownAt, []wire.ChainNews{{Chain: 1, Sender: 5, Nonce: 8}}, nil)
		source := func(r Request) Response {
			number, at := 9, tc.parent
			if r.Params == `["latest",false]` {
				number, at = 10, tc.head
			}
			block := fmt.Appendf(nil, `{"number":"%#x","hash":"0x%064x","parentHash":"0x%064x","timestamp":"%#x"}`, number, number, number-1, epoch+at)
			return Response{OK: true, Result: block, Epoch: epoch * second}
		}
		<-c.CheckBlockTime(func() int64 { return now }, func(time.Duration) {}, source, "spare")
		if got := c.MayLackNonce(now, "spare"); got != tc.mayLack {
			t.Errorf("%s: the spare may lack the nonce: %v, want %v", name, got, tc.mayLack)
		}
	}
}
