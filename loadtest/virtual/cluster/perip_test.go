package cluster

import (
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/rig"
)

// perIPClient is one address. Its limit has no max_wait, so any false debt shows as a refusal.
type perIPClient struct {
	*bench
	next    int
	open    sync.WaitGroup
	sent    int64
	refused atomic.Int64
}

func startPerIP(t *testing.T, nodes, rate, burst int) *perIPClient {
	c := &perIPClient{bench: start(t, nodes, fmt.Sprintf("rate_limit: {per_ip: {rate: %d, burst: %d}}", rate, burst))}
	t.Cleanup(c.open.Wait)
	return c
}

// send spreads requests in turn over the first nodes, with a gap after each.
func (c *perIPClient) send(nodes, count int, gap time.Duration) {
	for range count {
		url := c.URL(c.next%nodes) + "/zerion/test"
		c.next++
		c.sent++
		c.open.Go(func() {
			if response, err := c.Cluster.Client.Try(http.MethodGet, url, ""); err != nil || response.Status != http.StatusOK {
				c.refused.Add(1)
			}
		})
		time.Sleep(gap) // virtual
	}
}

func TestClientWithinPerIPIsNeverRefused(t *testing.T) {
	const ms = time.Millisecond
	for name, test := range map[string]struct {
		nodes, rate, burst int
		traffic            func(t *testing.T, c *perIPClient)
	}{
		"a second node joins": {1, 100, 200, func(t *testing.T, c *perIPClient) {
			c.send(1, 600, 25*ms)
			rig.Must(t, c.AddNode())
			c.Converged(2)
			c.send(2, 100, 25*ms)
		}},
		"the whole burst after a trickle": {3, 100, 20, func(_ *testing.T, c *perIPClient) {
			c.send(3, 100, 100*ms)
			c.send(3, 18, 0)
			c.send(3, 100, 11*ms)
		}},
		"the whole rate with a burst of one": {2, 10, 1, func(_ *testing.T, c *perIPClient) {
			c.send(1, 30, 103*ms)
			c.send(2, 30, 103*ms)
		}},
		"the reports of a stalled link arrive together": {2, 100, 50, func(_ *testing.T, c *perIPClient) {
			c.send(2, 80, 12*ms)
			c.Link(1).Hold()
			c.send(2, 250, 12*ms)
			c.Link(1).Heal()
			c.send(2, 160, 12*ms)
		}},
		"the controller stalls": {2, 100, 50, func(_ *testing.T, c *perIPClient) {
			c.send(2, 80, 12*ms)
			c.StallController()
			c.send(2, 150, 12*ms)
			c.ResumeController()
			c.send(2, 160, 12*ms)
		}},
	} {
		e2e.RunVirtual(t, name, func(t *testing.T) {
			c := startPerIP(t, test.nodes, test.rate, test.burst)
			test.traffic(t, c)
			c.open.Wait()
			if refused := c.refused.Load(); refused > 0 {
				t.Errorf("%d of %d requests were refused", refused, c.sent)
			}
		})
	}
}

// The bound is that of "One address over all nodes" in docs/internals/limit-model.md.
func TestClientBeyondPerIPIsHeldToTheBound(t *testing.T) {
	const nodes, rate, burst, offered, seconds = 3, 100, 200, 250, 6
	for name, before := range map[string]func(c *perIPClient){
		"at once":         func(*perIPClient) {},
		"after a trickle": func(c *perIPClient) { c.send(nodes, 50, 100*time.Millisecond) },
		"after a link has become slower": func(c *perIPClient) {
			c.Link(0).Delay(300 * time.Millisecond)
			time.Sleep(15 * time.Second) // virtual
		},
	} {
		e2e.RunVirtual(t, name, func(t *testing.T) {
			c := startPerIP(t, nodes, rate, burst)
			before(c)
			c.send(nodes, offered*seconds, time.Second/offered)
			c.open.Wait()
			served := offered*seconds - float64(c.refused.Load())
			least := 0.95 * (burst + rate*seconds)
			most := burst + 9.0/8*rate*seconds + offered*0.06 + rate/4
			if served < least || served > most {
				t.Errorf("%v requests were served, want %v to %v", served, least, most)
			}
		})
	}
}
