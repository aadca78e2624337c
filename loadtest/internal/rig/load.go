package rig

import (
	"cmp"
	"context"
	"iter"
	"math"
	"slices"
	"sync"
	"time"
)

// Request is one request of a load.
type Request struct {
	At     time.Duration // when it is due, after the start of the load
	Node   int           // which node it is for, if the schedule chooses one
	Number int           // how many the load has sent before it
}

// Schedule yields requests in the order in which they are due.
type Schedule = iter.Seq[Request]

// Rate is an endless schedule of evenly spaced requests.
func Rate(perSecond int) Schedule { return Every(time.Second/time.Duration(perSecond), 1) }

// Every is an endless schedule with so many requests at each interval, the first ones at once.
func Every(interval time.Duration, requests int) Schedule {
	return func(yield func(Request) bool) {
		for n := 0; ; n++ {
			if !yield(Request{At: time.Duration(n/requests) * interval}) {
				return
			}
		}
	}
}

// Load sends requests when they are due, whether or not earlier ones have their responses. It
// never repeats a request, and records the result of each.
type Load struct {
	Schedule Schedule
	// Send makes one request, in a goroutine of its own. See [Connections] for one that hides no
	// failure: net/http repeats a GET on a connection that the server has closed.
	Send func(Request) Response

	Count    int           // the load ends after so many requests; 0 = with its schedule
	MaxOpen  int           // further requests queue while so many are in flight; 0 = no bound
	MaxDelay time.Duration // a request that is later is left out; 0 = the load catches up
}

// Run sends the whole load, or as much as is due before ctx ends, and waits for the responses.
func (l Load) Run(ctx context.Context) Results {
	t := l.Start(ctx)
	t.running.Wait()
	return t.Stop()
}

// Start sends the load in the background until it ends, ctx ends, or it is stopped.
func (l Load) Start(ctx context.Context) *Traffic {
	ctx, cancel := context.WithCancel(ctx)
	t := &Traffic{cancel: cancel}
	t.running.Go(func() { l.dispatch(ctx, t) })
	return t
}

func (l Load) dispatch(ctx context.Context, t *Traffic) {
	open := make(chan struct{}, cmp.Or(l.MaxOpen, math.MaxInt32))
	begin, sent := time.Now(), 0
	for request := range l.Schedule {
		result := Result{Request: request, Due: begin.Add(request.At)}
		Sleep(ctx, time.Until(result.Due))
		result.Queued = len(open) == cap(open)
		open <- struct{}{}
		if ctx.Err() != nil {
			return
		}
		if l.MaxDelay > 0 && time.Since(result.Due) > l.MaxDelay {
			<-open
			continue
		}
		result.Number = sent
		t.running.Go(func() {
			result.Sent = time.Now()
			result.Response = l.Send(result.Request)
			result.Took = time.Since(result.Sent)
			t.record(result)
			<-open
		})
		sent++
		if sent == l.Count {
			return
		}
	}
}

// Traffic is a load that has been started. Safe for simultaneous use.
type Traffic struct {
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu      sync.Mutex
	results Results
}

func (t *Traffic) record(r Result) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.results = append(t.results, r)
}

// Completed is how many requests have a result so far.
func (t *Traffic) Completed() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.results)
}

// Stop sends no more, waits for the requests in flight and returns all results. Idempotent.
func (t *Traffic) Stop() Results {
	t.cancel()
	t.running.Wait()
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.SortedFunc(slices.Values(t.results), func(a, b Result) int { return a.Sent.Compare(b.Sent) })
}
