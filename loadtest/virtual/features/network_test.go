package features

import (
	"context"
	"fmt"
	"net/http"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
)

func TestConcurrentChangesWaitForSlowStore(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		c := e2e.Start(t, 2, "{}", e2e.Controlled)
		c.StoreLink().Delay(20 * time.Millisecond)
		began := time.Now()
		e2e.Together(5, func(i int) {
			a := c.Client.Send("PUT", c.ControlURL()+"/api/v1/limits/global", fmt.Sprintf(`{"rate":%d}`, 5001+i))
			if a.Status != http.StatusOK {
				t.Errorf("%d %s", a.Status, a.Body)
			}
		})
		if took := time.Since(began); took < 200*time.Millisecond {
			t.Errorf("five writes took only %v", took)
		}
		c.Converged(2)
		a := c.Client.Get(c.URL(1) + "/zerion/test")
		if a.Status != http.StatusOK {
			t.Errorf("%d %s", a.Status, a.Body)
		}
	})
}

func TestNodeNoticesClosedClient(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		lasted := make(chan time.Duration, 1)
		provider := e2e.NewServer(t, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			began := time.Now()
			<-r.Context().Done()
			lasted <- time.Since(began)
		}))
		c := e2e.Start(t, 1, fmt.Sprintf(thousandADay, provider.URL))
		ctx, cancel := context.WithTimeout(t.Context(), 4*time.Second)
		defer cancel()
		request, _ := http.NewRequestWithContext(ctx, "GET", c.URL(0)+"/api/x", nil)
		c.Client.Do(request)
		got := <-lasted
		if got < 3*time.Second || got > 6*time.Second {
			t.Errorf("the upstream request lasted %v, although its client left after 4s", got)
		}
	})
}

func TestNodeNoticesClosedUpstream(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		provider := e2e.NewServer(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
		c := e2e.Start(t, 1, fmt.Sprintf(thousandADay, provider.URL))
		c.NodeHost(0).Link(provider.Host).DelayConnect(time.Second)
		for range 2 {
			began := time.Now()
			a := c.Client.Send("POST", c.URL(0)+"/api/x", "{}")
			if a.Status != http.StatusOK || time.Since(began) < time.Second {
				t.Errorf("after %v: %d %s", time.Since(began), a.Status, a.Body)
			}
			provider.CloseClientConnections()
			time.Sleep(2 * time.Second) // virtual
		}
	})
}
