package proxy

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"apiproxy.internal/shared/explain"
)

func TestStalledUpstreamServesNoOlderState(t *testing.T) {
	inBubble(t, "", func(t *testing.T) {
		b := newSpareBench(t, "jsonrpc: {chain: evm}")
		for second := range 100 {
			b.change(func() {
				b.main.results["eth_blockNumber"] = fmt.Sprintf(`"%#x"`, 1000+min(second, 20))
				b.spare.results["eth_blockNumber"] = fmt.Sprintf(`"%#x"`, 1000+second)
			})
			b.post(call("1", "eth_blockNumber []"))
			time.Sleep(time.Second) // virtual
		}
		r, err := b.proxy.Preview(&explain.Question{Method: "POST", Target: "/api/", Body: balanceOf("0x1")})
		if err != nil || r.Account != "spare" || !slices.Equal(r.Chain.Stalled, []string{"api"}) || !slices.Equal(r.Chain.Ahead, []string{"api/spare"}) {
			t.Fatalf("explain: %+v with %+v, %v", r, r.Chain, err)
		}
		b.post(balanceOf("0x1")).want(t, 200, 0, "spare")
		b.change(func() { b.spare.down = true })
		b.post(balanceOf("0x2")).want(t, 503, 0)
	})
}
