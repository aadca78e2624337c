package retry

import (
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"pgregory.net/rapid"
)

const sec = int64(time.Second)

// grants is how many retries the budget gives at now until it refuses.
func grants(b *Budget, now int64) int {
	for n := 0; ; n++ {
		if _, ok := b.TryRetry(now); !ok {
			return n
		}
	}
}

func TestBudget(t *testing.T) {
	var b Budget
	for i, step := range []struct {
		now      int64
		requests int // counted first
		granted  int // then all that can be had
	}{
		// Full at start, without a single request.
		{0, 0, 30},
		{0, 0, 0},
		// 10 % of 300 is no more than the floor;
		{1 * sec, 300, 0},
		// of 309 neither, it rounds down;
		{1 * sec, 9, 0},
		// of 310 it is one more.
		{1 * sec, 1, 1},
		// Load buys retries.
		{2 * sec, 690, 69},
		// What was spent in second 0 comes back at second 10, not before.
		{9 * sec, 0, 0},
		{10 * sec, 0, 30},
		// All of it comes back in silence, the floor alone remains.
		{30 * sec, 0, 30},
		// A caller with an older clock spends from the same budget.
		{25 * sec, 0, 0},
	} {
		for range step.requests {
			b.Request(step.now)
		}
		if n := grants(&b, step.now); n != step.granted {
			t.Fatalf("step %d, at %d s: %d retries granted, want %d", i, step.now/sec, n, step.granted)
		}
	}
}

// A retry is granted exactly if the two lists of events say so.
func TestBudgetAgainstList(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var b Budget
		var now int64
		var requests, retries []int64 // seconds
		var spent []int64             // as Return takes it, for each of retries
		recent := func(events []int64) (n int) {
			for _, s := range events {
				if s > now/sec-10 {
					n++
				}
			}
			return n
		}
		for range rapid.IntRange(1, 50).Draw(t, "steps") {
			now += rapid.Int64Range(0, 3*sec).Draw(t, "advance")
			for range rapid.IntRange(0, 200).Draw(t, "requests") {
				b.Request(now)
				requests = append(requests, now/sec)
			}
			for range rapid.IntRange(0, 50).Draw(t, "retries") {
				want := recent(retries) < max(recent(requests)/10, 30)
				at, got := b.TryRetry(now)
				if got != want {
					t.Fatalf("TryRetry at %d ns: %v, want %v", now, got, want)
				}
				if want {
					retries, spent = append(retries, now/sec), append(spent, at)
				}
			}
			// Some are not made after all, at the end of a pause.
			now += rapid.Int64Range(0, 2*sec).Draw(t, "pause")
			for range rapid.IntRange(0, len(spent)).Draw(t, "returned") {
				i := rapid.IntRange(0, len(spent)-1).Draw(t, "which")
				b.Return(spent[i])
				retries, spent = slices.Delete(retries, i, i+1), slices.Delete(spent, i, i+1)
			}
		}
	})
}

// Racing callers, some with a clock that lags over a change of second, get what
// a single one would get.
func TestBudgetIsExactUnderConcurrency(t *testing.T) {
	var b Budget
	for range 1000 {
		b.Request(9 * sec)
	}
	var granted atomic.Int64
	var wg sync.WaitGroup
	for g := range int64(8) {
		wg.Go(func() {
			granted.Add(int64(grants(&b, 9*sec+g%2*sec)))
		})
	}
	wg.Wait()
	if n := granted.Load(); n != 100 {
		t.Fatalf("%d retries granted for 1000 requests, want 100", n)
	}
}

// What is given back leaves no hole when its second has passed.
func TestReturnedRetries(t *testing.T) {
	var b Budget
	for i, step := range []struct{ now, granted, returned int64 }{
		{0, 30, 10}, // from here on the first of each step are returned at its end
		{2 * sec, 10, 10},
		{2 * sec, 10, 0},
		{9 * sec, 0, 0},
		{10 * sec, 20, 0},
		{12 * sec, 10, 10},
		{22 * sec, 30, 30},
		{60 * sec, 30, 0},
	} {
		var spent []int64
		for {
			at, ok := b.TryRetry(step.now)
			if !ok {
				break
			}
			spent = append(spent, at)
		}
		if int64(len(spent)) != step.granted {
			t.Errorf("step %d: %d retries granted, want %d", i, len(spent), step.granted)
		}
		for _, at := range spent[:step.returned] {
			b.Return(at)
		}
	}
	b.Return(0) // its second is long gone
	if n := grants(&b, 60*sec); n != 0 {
		t.Errorf("%d retries granted after a late return", n)
	}
}

func TestNoAllocations(t *testing.T) {
	var b Budget
	p := Policy{Delay: 100 * time.Millisecond}
	value, now := []byte("120"), time.Unix(0, 0)
	if n := testing.AllocsPerRun(1000, func() {
		b.Request(sec)
		at, _ := b.TryRetry(sec)
		b.Return(at)
		p.Backoff(2, 12345)
		ParseRetryAfter(value, now)
	}); n != 0 {
		t.Fatalf("a retry decision allocates %v times, want 0", n)
	}
}

func BenchmarkRequest(b *testing.B) {
	var budget Budget
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			budget.Request(sec)
		}
	})
}

func BenchmarkTryRetry(b *testing.B) {
	var budget Budget
	for b.Loop() {
		budget.TryRetry(sec)
	}
}
