package lease

import (
	"container/list"

	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/limit"
)

// Turn is a request's place in queues, on the node's clock.
type Turn struct {
	Arrived int64 // earlier requests are served first
	// Deadline is until when the request is patient: it waits for its turn, and no later one
	// overtakes it. With 0 it waits only for a round trip to the leader.
	Deadline int64
	// Oversized says that the request may cost more than it takes from a period. See permit.go.
	Oversized bool
	// Repeats says that the provider has throttled the request after it had its turn.
	Repeats bool
	// Rank is the caller's priority at a Semaphore. Windows know it from For.
	Rank int

	pacer *pacer // nil = callers do not compete
}

// Ask is a request that was refused and waits. Its user calls Poll until the wait is over, and
// then End in any case.
type Ask struct {
	queue     *queue
	place     *list.Element // nil = it has left the queue
	cost      int64         // micro-tokens
	arrived   int64
	rank      int
	began     int64
	until     int64
	grace     int64  // so much longer while the leader has not responded to it
	told      int64  // the first report that named it; 0 = none
	writes    uint64 // queue.writes at the last Poll
	patient   bool
	oversized bool
	yields    bool // see Demote
	pacer     *pacer
	held      bool // place is in the pacer, not in the queue
	paced     bool // the pacer has been charged for it
	done      chan struct{}
	decision  limit.Decision
	charge    Charge
	at        int64 // when it was served
}

// Done is closed when the request has what it wants, or can never get it. For a patient
// request it also delivers when Poll has to be called early.
func (a *Ask) Done() <-chan struct{} { return a.done }

// Poll serves what is due, and returns for how long to wait for Done before the next Poll;
// 0 = the wait is over. Only the first of a queue wakes up by the clock.
func (a *Ask) Poll(now int64) (wait int64) {
	q := a.queue
	q.divideIfStandalone(now)
	q.mu.Lock()
	defer q.mu.Unlock()
	if a.isFirstHeld() {
		a.pacer.release(now)
		q.serveLocked(now)
	} else if a.place != nil && a.place == q.asks.Front() {
		q.serveLocked(now)
	}
	a.awaitDisk(now)
	if wait = a.until - now; wait <= 0 {
		wait += a.grace
	}
	if a.place == nil || wait <= 0 {
		return 0
	}
	if a.place == q.asks.Front() {
		wait = min(wait, max(q.source.due(now, a.cost), 1))
	} else if a.isFirstHeld() {
		wait = min(wait, max(a.pacer.due(now, a.cost), 1), quota.Tick) // a standalone node divides only when polled
	}
	return wait
}

func (a *Ask) isFirstHeld() bool { return a.held && a.place == a.pacer.held.Front() }

func (a *Ask) wake() {
	select {
	case a.done <- struct{}{}:
	default:
	}
}

// End ends the waiting and says what came of it: the request has what it wants, perhaps
// since this moment, or it is refused.
func (a *Ask) End() limit.Decision {
	q := a.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	if a.place != nil {
		first, firstHeld := a.place == q.asks.Front(), a.isFirstHeld()
		if q.remove(a); first {
			q.wakeLocked()
		} else if firstHeld && a.pacer.held.Len() > 0 {
			askAt(a.pacer.held.Front()).wake()
		}
	}
	if !a.decision.OK && a.pacer != nil {
		q.callers.refusing.Store(true)
	}
	return a.decision
}

// Cost is what the request waits for, in thousandths of a unit.
func (a *Ask) Cost() int64 { return a.cost / micro }

// At is when the request was served, after End.
func (a *Ask) At() int64 { return a.at }

// Charge is what the request has taken, after End.
func (a *Ask) Charge() Charge { return a.charge }
