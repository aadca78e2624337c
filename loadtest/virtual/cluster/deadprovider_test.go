package cluster

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/rig"
)

// standaloneAndOnThree runs a test in virtual time on one node without a controller, and in a cluster.
func standaloneAndOnThree(t *testing.T, name string, test func(t *testing.T, launch func(yaml string) *e2e.Cluster)) {
	e2e.RunVirtual(t, name+", standalone", func(t *testing.T) {
		test(t, func(yaml string) *e2e.Cluster { return e2e.Start(t, 1, yaml) })
	})
	e2e.RunVirtual(t, name+", three nodes", func(t *testing.T) {
		test(t, func(yaml string) *e2e.Cluster { return e2e.Start(t, 3, yaml, e2e.Controlled) })
	})
}

func TestSlowProviderLeavesRoom(t *testing.T) {
	for _, row := range []struct {
		name, others string
		wantServed   int64
	}{
		{"beside another provider", "healthy: {upstream: %[1]q}", 81},
		{"alone", "", 100},
	} {
		standaloneAndOnThree(t, row.name, func(t *testing.T, launch func(string) *e2e.Cluster) {
			upstream := e2e.NewServer(t, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
				if r.URL.Path == "/slow" {
					time.Sleep(3 * time.Second) // virtual
				}
			}))
			c := launch(fmt.Sprintf("server: {max_in_flight: 100}\nproviders: {slow: {upstream: %[1]q}, "+row.others+"}", upstream.URL))
			for range 2 { // The second round shows that the places are released.
				var served atomic.Int64
				var requests sync.WaitGroup
				for range 120 {
					requests.Go(func() {
						if c.Client.Get(c.URL(0)+"/slow/slow").Status == http.StatusOK {
							served.Add(1)
						}
					})
					time.Sleep(time.Millisecond) // virtual
				}
				if row.others != "" {
					if statuses, _ := c.Client.Burst(10, http.MethodGet, c.URL(0)+"/healthy/"); statuses[http.StatusOK] != 10 {
						t.Errorf("the healthy provider's requests got %v", statuses)
					}
				}
				requests.Wait()
				if served.Load() != row.wantServed {
					t.Errorf("%d slow requests were served, want %d", served.Load(), row.wantServed)
				}
			}
		})
	}
}

func TestPongsShowWhetherTheProviderLives(t *testing.T) {
	for _, row := range []struct {
		name            string
		pings, responds bool
		wantPongs       int64
	}{
		{"an idle client gets the heartbeat", false, true, 2},
		{"the heartbeat returns after the provider's pong", true, true, 3},
		{"no pong hides an unanswered ping", true, false, 0},
	} {
		standaloneAndOnThree(t, row.name, func(t *testing.T, launch func(string) *e2e.Cluster) {
			upstream := e2e.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				conn, err := new(websocket.Upgrader).Upgrade(w, r, nil)
				if err != nil {
					return
				}
				defer conn.Close()
				if !row.responds {
					conn.SetPingHandler(func(string) error { return nil })
				}
				if kind, message, err := conn.ReadMessage(); err == nil {
					conn.WriteMessage(kind, message)
				}
			}))
			c := launch(fmt.Sprintf("providers: {api: {upstream: %q, websocket: {}}}", upstream.URL))
			dialer := websocket.Dialer{NetDialContext: c.Client.Transport.DialContext}
			conn, _, err := dialer.Dial("ws"+strings.TrimPrefix(c.URL(0), "http")+"/api/", nil)
			rig.Must(t, err)
			defer conn.Close()
			var pongs int64
			conn.SetPongHandler(func(string) error { pongs++; return nil })
			if row.pings {
				conn.WriteMessage(websocket.PingMessage, nil)
			}
			time.AfterFunc(time.Minute, func() { conn.WriteMessage(websocket.TextMessage, []byte("still open")) })
			if _, message, err := conn.ReadMessage(); string(message) != "still open" || pongs != row.wantPongs {
				t.Errorf("got %q, %v after %d pongs, want %d", message, err, pongs, row.wantPongs)
			}
		})
	}
}
