package rig

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// Each response takes 250 ms, and a request is due every 100 ms.
func TestLoadKeepsItsSchedule(t *testing.T) {
	for name, c := range map[string]struct {
		load Load
		sent []int64 // milliseconds
	}{
		"open":        {Load{Schedule: Rate(10)}, []int64{0, 100, 200, 300}},
		"bursts":      {Load{Schedule: Every(time.Second, 2)}, []int64{0, 0, 1000, 1000}},
		"queued":      {Load{Schedule: Rate(10), MaxOpen: 1}, []int64{0, 250, 500, 750}},
		"no catch-up": {Load{Schedule: Rate(10), MaxOpen: 1, MaxDelay: 10 * time.Millisecond}, []int64{0, 300, 600, 900}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c.load.Count = len(c.sent)
				c.load.Send = func(r Request) Response {
					time.Sleep(250 * time.Millisecond) // virtual
					return Response{Status: 200 + r.Number}
				}
				begin := time.Now()
				results := c.load.Run(t.Context())
				var sent []int64
				for _, r := range results {
					sent = append(sent, r.Sent.Sub(begin).Milliseconds())
				}
				if !slices.Equal(sent, c.sent) || len(results.With(200, 201, 202, 203)) != 4 || len(results.Without(200)) != 3 {
					t.Errorf("sent at %v, want %v: %v", sent, c.sent, results)
				}
			})
		})
	}
}

func TestStopWaitsForRequestsInFlight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		traffic := Load{Schedule: Rate(10), Send: func(Request) Response {
			time.Sleep(time.Second) // virtual
			return Response{Status: 200}
		}}.Start(t.Context())
		time.Sleep(250 * time.Millisecond) // virtual
		completed := traffic.Completed()
		if results := traffic.Stop(); completed != 0 || len(results.With(200)) != 3 || results.Percentile(100) != time.Second {
			t.Errorf("%d before the stop, then %v", completed, results)
		}
	})
}

// net/http would repeat the second request on a new connection.
func TestConnectionsNeverRetry(t *testing.T) {
	var arrived atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		if arrived.Add(1) == 2 {
			panic(http.ErrAbortHandler)
		}
	}))
	defer server.Close()
	conns := NewConnections(server.Listener.Addr().String(), 1)
	defer conns.Close()
	results := Load{Schedule: Every(0, 1), Count: 3, MaxOpen: 1, Send: func(Request) Response { return conns.Send("GET", "/", "") }}.Run(t.Context())
	if failed := results.Without(http.StatusOK); len(failed) != 1 || failed[0].Number != 1 || failed[0].Err == nil || arrived.Load() != 3 {
		t.Errorf("%d arrived:\n%s", arrived.Load(), results.First())
	}
}
