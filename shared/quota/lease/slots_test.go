package lease

import (
	"math/rand/v2"
	"testing"

	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/limit"
)

func slidingWindow(units, length int64) *Window {
	p := limit.Params{Num: 1, Den: 1, Burst: units}
	w := NewBucketWindow(limit.NewBucket(0, p), nil)
	w.Configure(0, p, length)
	return w
}

// A request that waits for a TLS handshake reaches the provider late.
func TestSlotIsFreeOneWindowAfterTheWrite(t *testing.T) {
	w := slidingWindow(1, quota.Second)
	c, _ := w.Take(0, 1000)
	if _, d := w.Take(5*quota.Second, 1000); d.OK {
		t.Fatal("a slot is free although its request is not written")
	}
	c.Written(5 * quota.Second)
	c.Settle(9*quota.Second, 1000)
	_, d := w.Take(6*quota.Second, 1000)
	if d.OK || d.RetryAfter < quota.Margin || d.RetryAfter > quota.Margin+2*ms {
		t.Fatalf("one window after the write: %+v", d)
	}
	if _, d := w.Take(6*quota.Second+d.RetryAfter, 1000); !d.OK {
		t.Fatalf("at Retry-After: %+v", d)
	}
}

// Against a list of all requests: never over, and refused only within the margin.
func TestSlidingWindowAgainstAList(t *testing.T) {
	for seed := range uint64(20) {
		r := rand.New(rand.NewPCG(seed, 1))
		units := 1 + r.Int64N(50)
		w, used := slidingWindow(units, quota.Second), map[int64]int64{}
		sum := func(since int64) (all int64) {
			for at, cost := range used {
				if at > since {
					all += cost
				}
			}
			return all
		}
		for now := ms; now < 10*quota.Second; now += 1 + r.Int64N(40*ms) {
			cost := 1 + r.Int64N(3000)
			c, d := w.Take(now, cost)
			if (d.OK && sum(now-quota.Second-quota.Margin)+cost > units*1000) || (!d.OK && sum(now-quota.Second-quota.Margin-2*ms)+cost <= units*1000) {
				t.Fatalf("seed %d at %d: %+v", seed, now, d)
			}
			if d.OK {
				used[now] = []int64{0, cost / 2, cost, cost}[r.IntN(4)]
				c.Written(now)
				c.Settle(now, used[now])
			}
		}
	}
}

func TestChangingTheShapeRefillsNothing(t *testing.T) {
	p := limit.Params{Num: 1, Den: 1, Burst: 10}
	w := NewBucketWindow(limit.NewBucket(0, p), nil)
	w.Take(0, 8000)
	w.Configure(0, p, quota.Second)
	if level := w.Status(0).Level; level != 2000 {
		t.Errorf("%d after the change to a sliding window", level)
	}
	w.Take(0, 2000)
	w.Configure(0, p, 0)
	if level := w.Status(0).Level; level != 0 {
		t.Errorf("%d after the change to a bucket", level)
	}
}

// Only the first of a queue has a timer, and a cheap request does not overtake it.
func TestPatientRequestsAreServedInOrder(t *testing.T) {
	w := NewBucketWindow(limit.NewBucket(0, limit.Params{Num: 10, Den: 1, Burst: 10}), nil)
	w.Take(0, 10_000)
	queue := func(cost, arrived int64) *Ask {
		return w.Queue(ms, cost, limit.Decision{}, Turn{Arrived: arrived, Deadline: 2 * quota.Second})
	}
	cheap, expensive := queue(1000, ms), queue(10_000, 0)
	if queue(10_000, ms) != nil {
		t.Error("a request waits whose turn comes after 2.1 s")
	}
	if first, second := expensive.Poll(ms), cheap.Poll(ms); first != quota.Second-ms || second != 2*quota.Second-ms {
		t.Errorf("timers of %d and %d", first, second)
	}
	if _, d := w.Take(500*ms, 1000); d.OK || d.RetryAfter != 700*ms {
		t.Errorf("a later request: %+v", d)
	}
	if expensive.Poll(quota.Second) != 0 || !expensive.End().OK || !served(cheap) || cheap.Poll(quota.Second) != 100*ms {
		t.Error("the turn does not pass from the first to the second")
	}
}

// The pool may have lent them until the last moment.
func TestSlotsComeBackAsJustUsed(t *testing.T) {
	l, f := joined(t)
	f.answer.Stamp, f.answer.Window, f.answer.Standby, f.answer.Reserve = 1, quota.Second, 3*quota.Token, 3*quota.Token
	l.Apply(0, f.give(l.Report(0, false), quota.PerSecond, quota.Token, quota.Token))
	for _, row := range []struct{ at, want int64 }{{ms, 1}, {quota.StandbyAfter, 1}, {quota.StandbyAfter + quota.Second, 1}, {quota.StandbyAfter + 1100*ms, 3}} {
		l.Report(row.at, false)
		if l.level(row.at) != row.want*quota.Token {
			t.Errorf("at %d ms %d are free, want %d", row.at/ms, l.level(row.at)/quota.Token, row.want)
		}
	}
}

func TestRequestWaitsForASlowLeader(t *testing.T) {
	for _, tokens := range []int64{0, quota.Token} {
		l, f := thin(t, quota.Token)
		f.answer.Stamp, f.answer.Life = 1, quota.Second
		l.Apply(ms, f.give(l.Report(ms, false), 0, 0, 0))
		a := l.ask(t, 2*ms, 1)
		r := l.Report(3*ms, true)
		if a.Poll(100*ms) == 0 {
			t.Fatal("it is refused before the leader has responded")
		}
		l.Apply(100*ms, f.give(r, 0, tokens, tokens))
		if !served(a) || a.End().OK != (tokens > 0) {
			t.Errorf("a response with %d micro-tokens does not decide it", tokens)
		}
	}
}

func TestRenamedWindowTakesItsRequestsAlong(t *testing.T) {
	former, _ := thin(t, quota.Token)
	next, f := thin(t, quota.Token)
	w := NewBucketWindow(former.bucket, former)
	a := w.Queue(ms, 1000, limit.Decision{}, Turn{Arrived: ms, Deadline: quota.Second})
	next.Apply(ms, f.give(next.Report(ms, true), 0, quota.Token, quota.Token))
	former.HandOver(next)
	if a.Poll(ms) != 0 || a.End().OK {
		t.Error("it goes on waiting under the former name")
	}
	if _, d := w.Take(ms, 1000); !d.OK {
		t.Errorf("the new name does not serve it: %+v", d)
	}
}

func TestRefusalBeforeTheFirstShareAsksForAShortWait(t *testing.T) {
	if d := New(0, nil).ask(t, ms, 1).End(); d.RetryAfter > quota.Second {
		t.Errorf("%+v", d)
	}
}
