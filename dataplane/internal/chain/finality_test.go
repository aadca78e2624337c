package chain

import (
	"fmt"
	"strings"
	"testing"

	"apiproxy.internal/dataplane/internal/codec/jsonrpc"
)

// The finalized block is 5,000 deep. Two nodes take turns to poll.
func TestErrorForFinalizedMakesNothingFinal(t *testing.T) {
	for name, tc := range map[string]struct {
		errors []int // in each poll
		final  bool  // a block that is 2,000 deep, in the end
	}{
		"in the first poll":        {[]int{1}, false},
		"after the tag has worked": {[]int{0, 9, 9}, false},
		"the tag works later":      {[]int{9, 0, 9}, false},
		"the chain has no tag":     {[]int{9, 9}, true},
	} {
		w, _ := polled(8000)
		var nodes [2]*Chain
		for i := range nodes {
			nodes[i] = NewSet(func() {}).Use(w.now, 1, []byte("/p"), evm)
		}
		var stamp Stamp
		stored := w.now
		for i, errors := range tc.errors {
			poller := nodes[i%2]
			poller.Poll(func() int64 { return w.now }, func(r Request) Response {
				if strings.Contains(r.Params, "finalized") && errors > 0 {
					errors--
					return Response{OK: true}
				}
				r.Params = strings.Replace(r.Params, "finalized", fmt.Sprintf("%#x", w.head()-5000), 1)
				return w.source(r)
			})
			news, _ := poller.set.Report(w.now)
			nodes[1-i%2].set.Hear(w.now, w.now, news, nil)
			if i == 0 {
				stamp, _ = stampOf(poller, stored, "u", jsonrpc.Subject{About: jsonrpc.Numbered, Number: 6000}, w.block(6000))
			}
			w.now += finalEvery
			w.grow(0, 2)
		}
		for i, c := range nodes {
			life := c.Life(w.now, stamp, stored, false)
			if (life.Span == Forever) != tc.final || (c.final >= 6000) != tc.final {
				t.Errorf("%s, node %d: block %d is final, and the result has %+v", name, i, c.final, life)
			}
		}
	}
}
