package features

import (
	"fmt"
	"net/http"
	"sync"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
)

// A burst leaves ten idle connections, which then pass no data. New connections work.
func TestRetrySkipsDeadIdleConnections(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		var used sync.Map
		provider := e2e.NewServer(t, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			_, isDead := used.LoadOrStore(r.RemoteAddr, true)
			if isDead {
				<-r.Context().Done()
				return
			}
			time.Sleep(2 * time.Second) // virtual
		}))
		c := e2e.Start(t, 1, fmt.Sprintf("providers: {api: {preset: coingecko-demo, upstream: %q}}", provider.URL))
		client := http.Client{Transport: c.Client.Transport}
		read := func(n int) {
			response, err := client.Get(fmt.Sprint(c.URL(0), "/api/coins/", n))
			if err != nil {
				t.Error(err)
				return
			}
			defer response.Body.Close()
			if response.StatusCode != http.StatusOK {
				t.Errorf("request %d gets %s", n, response.Status)
			}
		}
		e2e.Together(10, read)
		start := time.Now()
		read(10)
		if took := time.Since(start); took < 30*time.Second || took > 40*time.Second {
			t.Errorf("the request took %v, want one read timeout", took)
		}
	})
}
