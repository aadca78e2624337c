package lease

import (
	"testing"

	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/limit"
)

// The parts of a batch keep the batch's place, and so overtake requests that are waiting already.
func TestRequestsThatWillTimeOutDoNotFillTheQueue(t *testing.T) {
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
			queue(4, Turn{Arrived: 2 * ms, Deadline: now + maxWait})
			queue(4, Turn{Arrived: ms, Deadline: now + maxWait})

			// The queue holds 8 s of work, but is empty after 5 s.
			if queue(2, Turn{Arrived: now, Deadline: now + 6*quota.Second + ms}) != nil {
				t.Error("a request waits 6 s, although its turn can take 7 s")
			}
			if queue(1, Turn{Arrived: now, Deadline: now + 6*quota.Second + ms}) == nil {
				t.Error("a request is refused, although its turn comes within 6 s")
			}
		})
	}
}

func TestTimeoutsInTheQueueDoNotHelpWhileOtherNodesWait(t *testing.T) {
	const now, maxWait = 3 * ms, 5 * quota.Second
	l, f := thin(t, quota.Token)
	f.answer.Pace = quota.PerSecond
	l.Apply(ms, f.give(l.Report(ms, false), 0, 0, 0))
	l.Queue(now, 4*quota.Token, limit.Decision{}, Turn{Arrived: now, Deadline: now + maxWait})

	f.answer.Rivals, f.answer.Backlog = 1, 4*quota.Token
	l.Apply(now, f.give(l.Report(now, false), 0, 0, 0))
	if l.Queue(now, quota.Token, limit.Decision{}, Turn{Arrived: now, Deadline: now + 8*quota.Second}) != nil {
		t.Error("a request waits 8 s, although its turn is 9 s away")
	}
}
