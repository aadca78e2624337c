package lease

import (
	"testing"

	"apiproxy.internal/dataplane/internal/limit"
	"apiproxy.internal/shared/quota"
)

// The parts of a batch keep the batch's place, and so overtake requests that are waiting already.
func TestOvertakenRequestLeavesTheQueueIfItsTurnComesTooLate(t *testing.T) {
	type enqueue func(tokens int64, turn Turn) *Ask
	const now, maxWait = 3 * ms, 5 * quota.Second
	for name, oneTokenASecond := range map[string]func(t *testing.T) enqueue{
		"standalone": func(*testing.T) enqueue {
			w := NewBucketWindow(limit.NewBucket(0, limit.Params{Num: 1, Den: 1, Burst: 10}), nil)
			w.Take(now, 10*1000)
			return func(tokens int64, turn Turn) *Ask { return w.Queue(now, tokens*1000, limit.Decision{}, turn) }
		},
		"cluster": func(t *testing.T) enqueue {
			l, f := thin(t, quota.Token)
			f.answer.Pace = quota.PerSecond
			l.Apply(ms, f.give(l.Report(ms, false), 0, 0, 0))
			return func(tokens int64, turn Turn) *Ask { return l.Queue(now, tokens*quota.Token, limit.Decision{}, turn) }
		},
	} {
		t.Run(name, func(t *testing.T) {
			queue := oneTokenASecond(t)
			small := queue(1, Turn{Arrived: 2 * ms, Deadline: now + maxWait})
			large := queue(3, Turn{Arrived: 2 * ms, Deadline: now + maxWait})
			queue(2, Turn{Arrived: ms, Deadline: now + maxWait})
			if !served(large) || large.End().OK {
				t.Error("the request whose turn is now 6 s away was not refused at once")
			}
			if served(small) {
				t.Error("the request whose turn is 3 s away no longer waits")
			}
			if queue(1, Turn{Arrived: now, Deadline: now + maxWait}) == nil {
				t.Error("a new request is refused, although its turn is 4 s away")
			}
		})
	}
}
