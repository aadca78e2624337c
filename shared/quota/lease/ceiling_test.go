package lease

import (
	"testing"

	"apiproxy.internal/shared/quota"
)

// rivals is a node with a service and a job, at a period of 100 units in ten seconds.
type rivals struct {
	*office
	service, job *Window
}

// newRivals stops a second into a period. The service took 30 in the last one, and the job has taken the other 70 of
// this one. So the job's next unit is released at second 17, and one more each tenth of a second.
func newRivals(t *testing.T) *rivals {
	r := &rivals{office: newOffice(t, 100_000)}
	w := NewPeriodWindow(r.node)
	w.Compete(quota.Shape{Rate: 10 * quota.Token, Capacity: 100 * quota.Token, Usual: quota.Token, Window: 10 * quota.Second})
	r.exchange(false)
	r.service = w.For(&Caller{Name: "service", Rank: 1})
	r.expect(r.service, 30, 30)
	r.runTo(11 * quota.Second)
	r.job = w.For(&Caller{Name: "job"})
	r.expect(r.job, 75, 70)
	return r
}

// runTo exchanges a report at each tick, and polls the requests.
func (r *rivals) runTo(end int64, waiting ...*Ask) {
	for r.now < end {
		r.now += quota.Tick
		for _, a := range waiting {
			a.Poll(r.now)
		}
		r.exchange(false)
	}
}

// queue sends a request that Take must refuse. A maxWait of 0 means that it has no deadline.
func (r *rivals) queue(w *Window, maxWait int64) *Ask {
	r.t.Helper()
	_, d := w.Take(r.now, 1000)
	if d.OK {
		r.t.Fatal("the request is served at once")
	}
	turn := Turn{Arrived: r.now}
	if maxWait > 0 {
		turn.Deadline = r.now + maxWait
	}
	return w.Queue(r.now, 1000, d, turn)
}

func (r *rivals) expect(w *Window, requests, want int) {
	r.t.Helper()
	served := 0
	for range requests {
		_, d := w.Take(r.now, 1000)
		if d.OK {
			served++
		} else if a := w.Queue(r.now, 1000, d, Turn{Arrived: r.now}); a != nil {
			r.exchange(true)
			r.exchange(true) // The first may only recall stock.
			if a.End().OK {
				served++
			}
		}
		r.exchange(false)
	}
	if served != want {
		r.t.Fatalf("%d of %d requests are served, want %d", served, requests, want)
	}
}

func TestRequestWhoseTurnCannotComeIsRefusedAtOnce(t *testing.T) {
	r := newRivals(t)
	if _, d := r.job.Take(r.now, 1000); d.RetryAfter/quota.Tick != 6*quota.Second/quota.Tick {
		t.Errorf("the job is told to retry after %d ns, want 6 s", d.RetryAfter)
	}
	if r.queue(r.job, 5*quota.Second) != nil {
		t.Error("a request waits although its turn comes after its deadline")
	}
	var waiting []*Ask
	for range 5 {
		if a := r.queue(r.job, 6250*quota.Second/1000); a != nil {
			waiting = append(waiting, a)
		}
	}
	if len(waiting) != 3 {
		t.Fatalf("%d requests wait for 3 units", len(waiting))
	}
	r.runTo(17250*quota.Second/1000, waiting...)
	for i, a := range waiting {
		if !a.End().OK || a.At() < 17*quota.Second {
			t.Errorf("request %d: served %v at %d ns", i, a.End().OK, a.At())
		}
	}
}

func TestHeldRequestIsRefusedWhenItsUnitsAreTaken(t *testing.T) {
	r := newRivals(t)
	hopeless, untilReset := r.queue(r.job, 7*quota.Second), r.queue(r.job, 10*quota.Second)
	r.expect(r.service, 30, 30)
	if hopeless.Poll(r.now) != 0 || hopeless.End().OK {
		t.Error("the request still waits, although the period is spent")
	}
	r.runTo(20*quota.Second+2*quota.Tick, untilReset)
	if !untilReset.End().OK {
		t.Error("the request that can wait for the reset is not served")
	}
}

func TestCallerWithinItsPartAwaitsANearReset(t *testing.T) {
	r := newRivals(t)
	r.expect(r.service, 30, 30)
	r.runTo(19400 * quota.Second / 1000)
	if r.queue(r.service, 0) != nil {
		t.Error("a request without a deadline waits for 600 ms")
	}
	r.runTo(19600 * quota.Second / 1000)
	a := r.queue(r.service, 0)
	if a == nil {
		t.Fatal("a request is refused 400 ms before the reset")
	}
	r.runTo(19950*quota.Second/1000, a) // Nothing is kept any more, so the job has no ceiling.
	if r.job.IsPaced() || r.queue(r.job, 0) != nil {
		t.Error("the job waits too, although it has asked for more than its part")
	}
	r.runTo(20*quota.Second+quota.Tick, a)
	if !a.End().OK {
		t.Error("it is not served after the reset")
	}
}

func TestCeilingsEndWithoutALeader(t *testing.T) {
	r := newRivals(t)
	r.node.Report(r.now+quota.StandbyAfter-1, false)
	if !r.job.IsPaced() {
		t.Error("the ceiling has ended early")
	}
	r.node.Report(r.now+quota.StandbyAfter, false)
	if r.job.IsPaced() {
		t.Error("the ceiling outlasts the leader")
	}
}

func TestCountsAreRepeatedUntilTheLeaderResponds(t *testing.T) {
	r := newRivals(t)
	listsService := func() bool {
		r.now += quota.Tick
		for _, use := range r.node.Report(r.now, false).Callers {
			if use.Name == "service" {
				return true
			}
		}
		return false
	}
	r.now += quota.Tick
	r.service.Take(r.now, 1000)
	if first, second := listsService(), listsService(); !first || !second {
		t.Errorf("two lost reports list the service: %v and %v", first, second)
	}
	r.runTo(r.now + quota.Tick)
	if listsService() {
		t.Error("confirmed counts are repeated")
	}
	r.node.Follow()
	if !listsService() {
		t.Error("a new leader does not get the counts")
	}
}
