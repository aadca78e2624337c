package clustertest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/rig"
)

// Traffic sends requests to all nodes, evenly and without end, until it is ended.
type Traffic struct {
	*rig.Traffic
	accepted []int // statuses
}

// StartTraffic begins traffic of about rate requests per second over urls.
func (c *Admin) StartTraffic(rate int, urls ...string) *Traffic {
	return c.StartTrafficAccepting([]int{http.StatusOK}, rate, urls...)
}

// StartTrafficAccepting is send where other answers are no failures either.
func (c *Admin) StartTrafficAccepting(statuses []int, rate int, urls ...string) *Traffic {
	const senders = 4
	return &Traffic{accepted: statuses, Traffic: rig.Load{
		Schedule: rig.Rate(rate), MaxOpen: senders, MaxDelay: time.Second * senders / time.Duration(rate),
		Send: func(r rig.Request) rig.Response { return c.Request("GET", urls[r.Number%len(urls)]) },
	}.Start(c.T.Context())}
}

// Request is one of a load.
func (c *Admin) Request(method, url string) rig.Response {
	a, err := c.Try(method, url, "")
	return rig.Response{Status: a.Status, Body: a.Body, Err: err}
}

// End stops the traffic when there was enough of it, and fails the test if a request
// failed. A fast machine is through with a test before much was sent.
func (tr *Traffic) End(t testing.TB, atLeast int64) {
	t.Helper()
	rig.Poll(t.Context(), e2e.Patience, 5*time.Millisecond, func() bool { return int64(tr.Completed()) >= atLeast })
	results := tr.Stop()
	if failed := results.Without(tr.accepted...); len(failed) > 0 {
		t.Errorf("%d requests failed:\n%s", len(failed), failed.First())
	}
	t.Logf("%d requests", len(results))
	if n := int64(len(results)); n < atLeast {
		t.Errorf("only %d requests were sent, want %d at least", n, atLeast)
	}
}

// CountStatuses sends n requests to a URL at once and counts the statuses.
func (c *Admin) CountStatuses(n int, url string) map[int]int {
	c.T.Helper()
	statuses, _ := c.Burst(n, "GET", url)
	return statuses
}

// Spending is one request of a trace.
type Spending struct {
	Begin, End time.Time
	Cost       int
	Status     int
}

// Spend sends random requests to all nodes, the first of which get most, until the end. A
// client sends the next one when it has its answer and pause has passed, twice that at most.
func (c *Admin) Spend(clients int, pause time.Duration, until time.Time, costs []int, urls []string) (trace []Spending) {
	var mu sync.Mutex
	ctx, cancel := context.WithDeadline(c.T.Context(), until)
	defer cancel()
	rig.Load{Schedule: rig.Every(0, 1), MaxOpen: clients, Send: func(r rig.Request) rig.Response {
		rng := rand.New(rand.NewPCG(uint64(r.Number), uint64(until.Unix()))) //nolint:gosec // A test load is no secret.
		s := Spending{Begin: time.Now(), Cost: costs[rng.IntN(len(costs))]}
		response := c.Request("POST", fmt.Sprintf("%s/bytes/%d", urls[rng.IntN(1+rng.IntN(len(urls)))], s.Cost))
		s.End = time.Now()
		s.Status = response.Status
		if response.Err != nil {
			s.Status = 0 // the node is dead
		}
		mu.Lock()
		trace = append(trace, s)
		mu.Unlock()
		rig.Sleep(ctx, time.Duration(rng.Float64()*2*float64(pause)))
		return response
	}}.Run(ctx)
	slices.SortFunc(trace, func(a, b Spending) int { return a.Begin.Compare(b.Begin) })
	return trace
}
