package features

import (
	"fmt"
	"strings"
	"testing"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider"
)

// sendEqualCalls sends one call 500 times at once, with the ids 0 to 499.
func sendEqualCalls(t *testing.T, errorRate float64) (responses [500]e2e.Answer, arrived int64) {
	e2e.Virtual(t, func(t *testing.T) {
		c := e2e.Start(t, 1, "rate_limit: {}\nproxy: {cache_ttl: 10m}\n")
		c.Fault(fakeprovider.Fault{Provider: "alchemy", Latency: "200ms", ErrorRate: errorRate, Status: 503})
		e2e.Together(len(responses), func(i int) {
			responses[i] = c.Client.Send("POST", c.URL(0)+"/alchemy", fmt.Sprintf(`{"jsonrpc":"2.0","id":%d,"method":"eth_blockNumber","params":[]}`, i))
		})
		arrived = c.Provider.Stats(fakeprovider.Alchemy).Arrivals
	})
	return responses, arrived
}

func TestEqualCallsAreAskedOnce(t *testing.T) {
	responses, arrived := sendEqualCalls(t, 0)
	for i, a := range responses {
		if want := fmt.Sprintf(`{"jsonrpc":"2.0","id":%d,"result":"0x134e82a"}`, i); a.Status != 200 || strings.TrimSpace(a.Body) != want {
			t.Errorf("%d %s, want %s", a.Status, a.Body, want)
		}
	}
	if arrived != 1 {
		t.Errorf("%d arrived, want 1", arrived)
	}
}

func TestEqualFailingCallsAreAskedTwice(t *testing.T) {
	responses, arrived := sendEqualCalls(t, 1)
	for _, a := range responses {
		if a.Status != 503 || strings.Contains(a.Body, `"id":1`) {
			t.Errorf("%d %s", a.Status, a.Body)
		}
	}
	if arrived > 2 {
		t.Errorf("%d arrived, want 2 at most", arrived)
	}
}
