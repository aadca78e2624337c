package scenario

import (
	"fmt"
	"testing"
	"time"

	"apiproxy.internal/loadtest/internal/seeded"
)

// A node is cut off while its reports omit the unused limit, and then all nodes are overloaded. If the
// leader had given that node's share to the others, the bill would show it twice.
func TestOmittedShareStaysWithItsNode(t *testing.T) {
	for _, quiet := range []time.Duration{0, 100 * ms, 1600 * ms} {
		t.Run(fmt.Sprint("after ", quiet), func(t *testing.T) {
			const overload = 5 * time.Second
			requests := arrivals(seeded.NewDice(1, 0), smallBucket.calls, 3, 30, overload)
			for i := range requests {
				requests[i].at += quiet + time.Second
			}
			faults := []fault{{kind: partition, at: quiet, length: overload + time.Second}}
			play(t, scenario{plan: smallBucket, nodes: 3, requests: requests, faults: faults}, served(30))
		})
	}
}

// The first requests after a quiet time need the shares that the other nodes have omitted.
func TestOmittedSharesServeABurstAtOneNode(t *testing.T) {
	for name, p := range map[string]plan{"rolling": tenASecond, "bucket": smallBucket} {
		t.Run(name, func(t *testing.T) {
			play(t, scenario{plan: p, nodes: 3, requests: burst(fixed(1), 1, 10, 4700*ms)}, served(10))
		})
	}
}
