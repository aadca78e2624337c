package lease

import (
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/limit"
)

func contestedWindow() *Window {
	w := NewBucketWindow(limit.NewBucket(0, limit.Params{Num: 100, Den: 1, Burst: 100}), nil)
	w.Compete(quota.Shape{Rate: 100 * quota.Token, Capacity: 100 * quota.Token, Usual: quota.Token})
	return w
}

// compete runs ten seconds in steps of a millisecond, and counts what is served from the second one on.
func compete(callers []Caller, perSecond []float64, maxWait int64) (requested, served []int) {
	type waiter struct {
		*Ask
		caller int
		counts bool
	}
	w, random := contestedWindow(), rand.New(rand.NewPCG(1, 1))
	requested, served = make([]int, len(callers)), make([]int, len(callers))
	var waiting []waiter
	for now := int64(1); now < 11*quota.Second; now += quota.Second / 1000 {
		counts := now > quota.Second
		for i := range callers {
			if now > 10*quota.Second || random.Float64()*1000 >= perSecond[i] {
				continue
			}
			view, turn := w.For(&callers[i]), Turn{Arrived: now}
			if maxWait > 0 {
				turn.Deadline = now + maxWait
			}
			_, d := view.Take(now, 1000)
			if !d.OK {
				if a := view.Queue(now, 1000, d, turn); a != nil {
					waiting = append(waiting, waiter{a, i, counts})
				}
			}
			if counts {
				requested[i]++
				if d.OK {
					served[i]++
				}
			}
		}
		waiting = slices.DeleteFunc(waiting, func(x waiter) bool {
			over := x.Poll(now) == 0
			if over && x.End().OK && x.counts {
				served[x.caller]++
			}
			return over
		})
	}
	return requested, served
}

func TestStandaloneCallers(t *testing.T) {
	for _, maxWait := range []int64{0, quota.Second / 5} {
		requested, served := compete([]Caller{{"batch", -1}, {"web", 1}}, []float64{1000, 20}, maxWait)
		if all := served[0] + served[1]; served[1] != requested[1] || all < 880 || all > 1000 {
			t.Errorf("by priority, waiting %d: %v of %v", maxWait, served, requested)
		}
		_, served = compete([]Caller{{"a", 0}, {"b", 0}}, []float64{1000, 150}, maxWait)
		if all := served[0] + served[1]; served[1]*100 < all*45 || served[1]*100 > all*55 || all < 880 {
			t.Errorf("equal, waiting %d: %v", maxWait, served)
		}
	}
}

func TestBacklogDoesNotDelayAnEqualCaller(t *testing.T) {
	w := contestedWindow()
	batch, web := w.For(&Caller{Name: "batch"}), w.For(&Caller{Name: "web"})
	var asks []*Ask
	for range 600 {
		if _, d := batch.Take(1, 1000); !d.OK {
			asks = append(asks, batch.Queue(1, 1000, d, Turn{Arrived: 1, Deadline: 60 * quota.Second}))
		}
	}
	now := int64(quota.Tick)
	_, d := web.Take(now, 1000)
	if !d.OK {
		late := web.Queue(now, 1000, d, Turn{Arrived: now, Deadline: 60 * quota.Second})
		for late.Poll(now) > 0 {
			now += quota.Delay
		}
		d = late.End()
	}
	if !d.OK || now > 4*quota.Tick {
		t.Errorf("served: %v, after %d ms", d.OK, now/1e6)
	}
	for i, a := range asks { // in order, and all of them
		for a.Poll(now) > 0 {
			now += quota.Delay
		}
		if !a.End().OK {
			t.Fatalf("request %d of the backlog is refused", i)
		}
	}
	if now > 5300*quota.Second/1000 {
		t.Errorf("500 requests took %d ms at 100/s", now/1e6)
	}
}

func TestLanesInParallel(t *testing.T) {
	w := contestedWindow()
	var wg sync.WaitGroup
	var served [4]int
	for i := range served {
		wg.Go(func() {
			c := Caller{Name: string(rune('a' + i)), Rank: i % 2}
			for now := int64(1); now < 2*quota.Second; now += quota.Second / 1000 {
				_, d := w.For(&c).Take(now, 1000)
				if a := w.For(&c).Queue(now, 1000, d, Turn{Arrived: now}); !d.OK && a != nil {
					a.Poll(now)
					d = a.End()
				} else if a != nil {
					a.End()
				}
				if d.OK {
					served[i]++
				}
			}
		})
	}
	wg.Wait()
	q := w.queue()
	if sum := served[0] + served[1] + served[2] + served[3]; sum == 0 || sum > 300 || q.cost != 0 || q.patient.Load() != 0 {
		t.Errorf("%v served; %d wait", served, q.cost)
	}
}

// Throttling outlasts the reload until the next division. A refusal in that gap still needs a usable Retry-After.
func TestEstimateJustAfterCallersStopCompeting(t *testing.T) {
	w := contestedWindow()
	w.queue().callers.standalone.Store(false) // The test acts as the leader.
	job := w.For(&Caller{"job", -1})
	w.queue().applyDivision(1, quota.Division{Active: true, Rates: map[string]int64{"job": 0}})
	if _, d := job.Take(1, 1000); job.Queue(1, 1000, d, Turn{Arrived: 1, Deadline: 60 * quota.Second}) == nil {
		t.Fatal("the job's first request does not wait")
	}
	w.Compete(quota.Shape{})
	if _, d := job.Take(2, 1000); d.RetryAfter > quota.Second {
		t.Errorf("the job has to wait %d s", d.RetryAfter/quota.Second)
	}
}
