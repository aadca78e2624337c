package coalesce

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/dataplane/internal/sys/clock/clocktest"
)

var question = []byte("question")

// give builds a result that is good for everybody.
func give(n int) func() (int, bool) { return func() (int, bool) { return n, true } }

// crowd lets n requests ask at once. lead is what a leader does; the outcomes
// are counted.
func crowd(g *Group[int], n int, patience time.Duration, lead func(*Ticket[int])) *[GaveUp + 1]atomic.Int64 {
	var outcomes [GaveUp + 1]atomic.Int64
	var all sync.WaitGroup
	for range n {
		all.Go(func() {
			var t Ticket[int]
			defer t.Abandon()
			if !g.Lead(&t, question) {
				o, _ := g.Wait(&t, question, nil, time.After(patience), nil)
				outcomes[o].Add(1)
				if o != Lead {
					return
				}
			}
			lead(&t)
		})
	}
	all.Wait()
	return &outcomes
}

func TestOneQuestionForAll(t *testing.T) {
	clocktest.Virtual(t, func(t *testing.T) {
		var g Group[int]
		asked := 0
		o := crowd(&g, 500, time.Second, func(f *Ticket[int]) {
			asked++
			time.Sleep(200 * time.Millisecond) // virtual
			f.Share(give(42))
		})
		if asked != 1 || o[Shared].Load() != 499 || g.Flights() != 0 || g.Waiting() != 0 || g.Ended() != 1 {
			t.Errorf("asked %d times, %d answers shared, %d flights left", asked, o[Shared].Load(), g.Flights())
		}
	})
}

// A failed leader is followed by one more; then everybody hears of the failure,
// all at the same moment.
func TestAtMostOneMoreTry(t *testing.T) {
	clocktest.Virtual(t, func(t *testing.T) {
		var g Group[int]
		asked, start := 0, time.Now()
		o := crowd(&g, 500, time.Second, func(f *Ticket[int]) {
			asked++
			time.Sleep(200 * time.Millisecond) // virtual
			f.Fail(asked)
		})
		if asked != 2 || o[Failed].Load() != 498 || o[Lead].Load() != 1 || g.Flights() != 0 {
			t.Errorf("asked %d times, %d failures shared", asked, o[Failed].Load())
		}
		if took := time.Since(start); took != 400*time.Millisecond {
			t.Errorf("took %v", took)
		}
	})
}

// Where the provider asks for a long wait the first failure is the last one.
func TestFailureForAll(t *testing.T) {
	clocktest.Virtual(t, func(t *testing.T) {
		var g Group[int]
		asked := 0
		o := crowd(&g, 50, time.Second, func(f *Ticket[int]) {
			asked++
			time.Sleep(200 * time.Millisecond) // virtual
			f.FailAll(asked)
		})
		if asked != 1 || o[Failed].Load() != 49 || g.Flights() != 0 {
			t.Errorf("asked %d times, %d failures shared, %d flights left", asked, o[Failed].Load(), g.Flights())
		}
	})
}

func TestSecondTrySucceeds(t *testing.T) {
	clocktest.Virtual(t, func(t *testing.T) {
		var g Group[int]
		asked := 0
		o := crowd(&g, 50, time.Second, func(f *Ticket[int]) {
			if asked++; asked == 1 {
				time.Sleep(time.Millisecond) // virtual
				f.Fail(0)
				return
			}
			f.Share(give(1))
		})
		if asked != 2 || o[Shared].Load() != 48 {
			t.Errorf("asked %d times, %d shared", asked, o[Shared].Load())
		}
	})
}

// A leader that tries again itself uses up the one more try.
func TestRetriesOfALeaderCount(t *testing.T) {
	clocktest.Virtual(t, func(t *testing.T) {
		var g Group[int]
		asked := 0
		o := crowd(&g, 50, time.Hour, func(f *Ticket[int]) {
			for {
				asked++
				time.Sleep(time.Millisecond) // virtual
				if !f.Retry() {
					break
				}
			}
			f.Fail(0)
		})
		if asked != 2 || o[Failed].Load() != 49 {
			t.Errorf("asked %d times, %d failures shared", asked, o[Failed].Load())
		}
	})
	var g Group[int]
	var alone Ticket[int]
	g.Lead(&alone, question)
	for range 5 {
		if !alone.Retry() {
			t.Error("a leader for whom nobody waits may not go by its own policy")
		}
	}
}

// A stream cannot be shared: all go on alone as soon as that is known.
func TestStreamsLeave(t *testing.T) {
	clocktest.Virtual(t, func(t *testing.T) {
		var g Group[int]
		start := time.Now()
		o := crowd(&g, 50, time.Hour, func(f *Ticket[int]) {
			time.Sleep(time.Millisecond) // virtual
			f.ReleaseWaiters()
		})
		if o[Alone].Load() != 49 || time.Since(start) != time.Millisecond || g.Flights() != 0 {
			t.Errorf("%d alone after %v", o[Alone].Load(), time.Since(start))
		}
	})
}

// Waiters keep their own deadlines.
func TestWaitersGiveUp(t *testing.T) {
	clocktest.Virtual(t, func(t *testing.T) {
		var g Group[int]
		o := crowd(&g, 50, 100*time.Millisecond, func(f *Ticket[int]) {
			time.Sleep(time.Second) // virtual
			f.Share(func() (int, bool) { panic("nobody waits, nothing is built") })
		})
		if o[GaveUp].Load() != 49 || g.Flights() != 0 {
			t.Errorf("%d gave up", o[GaveUp].Load())
		}
	})
}

// An answer that turns out not to be good for the others is nobody's but the
// leader's.
func TestAnswerForOne(t *testing.T) {
	clocktest.Virtual(t, func(t *testing.T) {
		var g Group[int]
		o := crowd(&g, 50, time.Hour, func(f *Ticket[int]) {
			time.Sleep(time.Millisecond) // virtual
			f.Share(func() (int, bool) { return 1, g.Flights() != 0 })
		})
		if o[Alone].Load() != 49 {
			t.Errorf("%d alone", o[Alone].Load())
		}
	})
}

// A leader that leaves or panics leaves nobody behind, and does not count as a
// failure of the provider.
func TestAbandonedFlights(t *testing.T) {
	clocktest.Virtual(t, func(t *testing.T) {
		var g Group[int]
		asked := 0
		o := crowd(&g, 50, time.Second, func(f *Ticket[int]) {
			if asked++; asked < 10 {
				time.Sleep(time.Millisecond) // virtual
				func() {
					defer func() { _ = recover() }()
					defer f.Abandon()
					panic("bug")
				}()
				return
			}
			f.Share(give(1))
		})
		if asked != 10 || o[Lead].Load() != 9 || o[Shared].Load() != 40 {
			t.Errorf("asked %d times, %d led, %d shared", asked, o[Lead].Load(), o[Shared].Load())
		}
		// A panic while the result is built.
		o = crowd(&g, 50, time.Second, func(f *Ticket[int]) {
			defer func() { _ = recover() }()
			time.Sleep(time.Millisecond) // virtual
			f.Share(func() (int, bool) { panic("bug") })
		})
		if o[Alone].Load() != 49 {
			t.Errorf("%d alone", o[Alone].Load())
		}
	})
}

// waiter is one who is counted in a flight and has not looked yet what came of it.
func waiter(g *Group[int]) *flight[int] {
	var none Ticket[int]
	return g.join(&none, question)
}

// The lead is offered, and the last one who could take it gives up: the flight
// ends with him, and the next request begins a new one.
func TestNobodyTakesTheLead(t *testing.T) {
	var g Group[int]
	var leader, next Ticket[int]
	g.Lead(&leader, question)
	f := waiter(&g)
	leader.Abandon()
	if g.Flights() != 1 {
		t.Fatal("the flight ended although one waits")
	}
	f.leave(false)
	if !g.Lead(&next, question) {
		t.Error("the next one waits for nobody")
	}
}

// Who is gone when the lead is offered does not get it, and it is offered to the
// next one.
func TestTheLeadPassesWhoIsGone(t *testing.T) {
	left, over := make(chan struct{}), make(chan time.Time, 1)
	close(left)
	for range 100 { // of two things that are ready, either may be seen first
		var g Group[int]
		var leader, ticket Ticket[int]
		g.Lead(&leader, question)
		f := waiter(&g)
		leader.Abandon()
		if o, _ := g.Wait(&ticket, question, left, nil, nil); o != GaveUp {
			t.Fatalf("outcome %d of one whose client has left", o)
		}
		<-f.lead
		over <- time.Time{}
		if f.takeOver(&ticket, nil, over); ticket.flight != nil || f.waiting != 0 {
			t.Fatalf("one whose time is over leads")
		}
		if !g.Lead(&ticket, question) {
			t.Fatal("the lead was taken by somebody who is gone")
		}
	}
}

// Should a leader be lost, nobody joins his flight any more after the first one
// waited in vain; who waits for it already is still told what comes of it.
func TestLostLeader(t *testing.T) {
	clocktest.Virtual(t, func(t *testing.T) {
		var g Group[int]
		var lost Ticket[int]
		g.Lead(&lost, question)
		told := make(chan Outcome, 1)
		go func() {
			o, _ := g.Wait(new(Ticket[int]), question, nil, time.After(time.Hour), nil)
			told <- o
		}()
		if o, _ := g.Wait(new(Ticket[int]), question, nil, time.After(time.Second), nil); o != GaveUp {
			t.Errorf("outcome %d", o)
		}
		var next Ticket[int]
		if !g.Lead(&next, question) {
			t.Error("the next one waits, too")
		}
		lost.Share(give(1))
		if o := <-told; o != Shared {
			t.Errorf("outcome %d", o)
		}
		if g.Lead(new(Ticket[int]), question) {
			t.Error("the end of the lost flight ended the next one")
		}
		next.Abandon()
		if n := g.Flights(); n != 0 {
			t.Errorf("%d flights left", n)
		}
	})
}

// Who leads and takes part in another flight has left the first one.
func TestOneLeadATicket(t *testing.T) {
	var g Group[int]
	var a, b Ticket[int]
	g.Lead(&a, question)
	g.Lead(&b, []byte("other"))
	if !g.Lead(&a, []byte("third")) || g.Flights() != 2 {
		t.Errorf("%d flights", g.Flights())
	}
	if o, _ := g.Wait(&a, []byte("third"), nil, nil, nil); o != Lead {
		t.Errorf("waits for itself: outcome %d", o)
	}
}

// What a leader of the past or the zero ticket does has no effect.
func TestLateCalls(t *testing.T) {
	var g Group[int]
	var none, first, second Ticket[int]
	none.Share(nil)
	none.ReleaseWaiters()
	none.Fail(0)
	none.Abandon()
	g.Lead(&first, question)
	f := waiter(&g)
	first.Fail(1)
	<-f.lead
	if o := f.takeOver(&second, nil, nil); o != Lead {
		t.Fatalf("outcome %d", o)
	}
	waiter(&g)
	first.Share(give(-1))
	first.ReleaseWaiters()
	first.Fail(-1)
	first.Abandon()
	second.Share(give(2))
	second.Fail(-1)
	second.Abandon()
	if <-f.done; f.outcome != Shared || *f.result != 2 {
		t.Errorf("outcome %d, result %d", f.outcome, *f.result)
	}
}
