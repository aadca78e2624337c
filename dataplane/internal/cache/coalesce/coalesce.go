// Package coalesce lets requests that would ask a provider the same question at
// the same time ask it once (RFC 9111 §4: one answer may satisfy several
// requests that were waiting for it). The first one leads, the others wait; each
// waits only as long as it wants to. It starts no goroutine.
package coalesce

import (
	"sync"
	"sync/atomic"
	"time"
)

// Outcome is what became of a wait.
type Outcome uint8

// The outcomes.
const (
	// Alone: the answer cannot be shared, or only streamed. Everybody asks alone.
	Alone Outcome = iota
	// Shared: the result is the answer.
	Shared
	// Failed: two leaders failed one after the other; the result tells how the
	// second one did. Nobody else needs to try.
	Failed
	// Lead: there is no leader, or no longer, and this request leads now.
	Lead
	// GaveUp: the wait was over first. The request has left the flight.
	GaveUp
	// Vacant: the flight has no result to wait for. Only a Watch has this outcome.
	Vacant
	// Woken: see Group.Wake. The request has left the flight, which goes on.
	Woken
)

// maxFailures is how many leaders may fail before all who wait hear of it: the
// first failure may be one connection's bad luck, the second is the provider's.
const maxFailures = 2

// Group holds the flights that are under way. The zero value is ready for use.
// Safe for simultaneous use.
type Group[T any] struct {
	Stop <-chan struct{} // closed when all who wait must give up; nil = never
	// Clock is read only for flights with a limit on joining; see Ticket.JoinableUntil.
	Clock func() int64

	ended   atomic.Uint64
	mu      sync.Mutex
	flights map[string]*flight[T]
	batches uint64 // counts the batches that have led
}

// Ended counts the flights that have ended. Whoever looks for an answer before he
// joins may do so just before a flight ends that leaves one, and join just after:
// if the count has changed since he looked, and he leads, he looks again.
func (g *Group[T]) Ended() uint64 { return g.ended.Load() }

// flight is one question to a provider and those who wait for the answer.
//
// It always has a leader, or offers the lead to somebody who is in Wait and takes
// it there: who waits has nothing in hand that could be dropped.
type flight[T any] struct {
	group *Group[T]
	key   string

	// Guarded by group.mu.
	waiting  int
	watched  bool // see Watch
	failures int
	turn     int // counts the leaders: a call of an earlier one does nothing
	sealed   bool
	lead     chan struct{} // one token: whoever takes it leads
	done     chan struct{} // closed once outcome and result stand; nil = nobody has waited
	delay    Delay
	until    int64         // see Ticket.JoinableUntil; 0 = no limit
	changed  chan struct{} // closed when delay changes; nil = nobody listens
	woken    chan struct{} // closed by Group.Wake; nil = nobody listens
	outcome  Outcome
	result   *T // allocated with done, because nobody waits for most flights
}

// Lead begins the flight of that key, with t as its leader, unless there is one.
// It never waits. What t led before is abandoned.
func (g *Group[T]) Lead(t *Ticket[T], key []byte) bool {
	t.Abandon()
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.joinableLocked(g.flights[string(key)]) != nil {
		return false
	}
	g.beginLocked(t, string(key))
	return true
}

// joinableLocked returns f, or nil if it is too old to be joined. f may be nil.
func (g *Group[T]) joinableLocked(f *flight[T]) *flight[T] {
	if f != nil && f.until != 0 && g.Clock() > f.until {
		f.closeLocked()
		return nil
	}
	return f
}

func (g *Group[T]) beginLocked(t *Ticket[T], key string) {
	if g.flights == nil {
		g.flights = make(map[string]*flight[T])
	}
	f := &flight[T]{group: g, key: key, turn: 1}
	g.flights[f.key] = f
	*t = Ticket[T]{f, 1}
}

// Wait waits for the end of the flight of that key, until gone is closed or until
// deadline delivers; either may be nil. If there is no flight, or its leader fails
// or leaves, the outcome is Lead, and t leads. What t led before is abandoned.
//
// Nobody joins a flight any more for which somebody waited in vain until his
// deadline: should its leader be lost, the next one asks anew.
//
// delayed, if not nil, hears of each Ticket.Delay, also of one before the call, and may move the
// deadline. If it returns false the outcome is GaveUp.
func (g *Group[T]) Wait(t *Ticket[T], key []byte, gone <-chan struct{}, deadline <-chan time.Time, delayed func(Delay) (stays bool)) (o Outcome, result T) {
	t.Abandon()
	f := g.join(t, key)
	if f == nil {
		return Lead, result
	}
	woken := f.awaitWake()
	for heard := (Delay{}); ; {
		d, changed := f.watch()
		if d != heard && delayed != nil && !delayed(d) {
			return f.leave(false), result
		}
		heard = d
		select {
		case <-changed:
		case <-f.done:
			return f.outcome, *f.result
		case <-f.lead:
			return f.takeOver(t, gone, deadline), result
		case <-woken:
			f.leave(false)
			return Woken, result
		case <-gone:
			return f.leave(false), result
		case <-g.Stop:
			return f.leave(false), result
		case <-deadline:
			d, _ = f.watch()
			if d == heard || delayed == nil || !delayed(d) {
				return f.leave(d.Until == 0), result // a leader that is delayed is not lost
			}
			heard = d
		}
	}
}

// Wake ends the present waits for the flight of a key, because another flight may have served them.
func (g *Group[T]) Wake(key []byte) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if f := g.flights[string(key)]; f != nil && f.woken != nil {
		close(f.woken)
		f.woken = nil
	}
}

func (f *flight[T]) awaitWake() <-chan struct{} {
	f.group.mu.Lock()
	defer f.group.mu.Unlock()
	if f.woken == nil {
		f.woken = make(chan struct{})
	}
	return f.woken
}

func (f *flight[T]) watch() (d Delay, changed <-chan struct{}) {
	f.group.mu.Lock()
	defer f.group.mu.Unlock()
	if f.changed == nil {
		f.changed = make(chan struct{})
	}
	return f.delay, f.changed
}

// join lets the caller wait for a flight; without one t leads, and there is none
// to wait for.
func (g *Group[T]) join(t *Ticket[T], key []byte) *flight[T] {
	g.mu.Lock()
	defer g.mu.Unlock()
	f := g.joinableLocked(g.flights[string(key)])
	if f == nil {
		g.beginLocked(t, string(key))
		return nil
	}
	f.expectWaitersLocked()
	f.waiting++
	return f
}

func (f *flight[T]) expectWaitersLocked() {
	if f.done == nil {
		f.lead = make(chan struct{}, 1)
		f.done = make(chan struct{})
		f.result = new(T)
	}
}

func (f *flight[T]) isAwaitedLocked() bool { return f.waiting > 0 || f.watched }

func (f *flight[T]) delayLocked(d Delay) {
	if f.delay != d && f.changed != nil {
		close(f.changed)
		f.changed = nil
	}
	f.delay = d
}

// takeOver gives the lead that was offered to t, or to somebody else if its time
// was over as well.
func (f *flight[T]) takeOver(t *Ticket[T], gone <-chan struct{}, deadline <-chan time.Time) Outcome {
	f.group.mu.Lock()
	defer f.group.mu.Unlock()
	f.waiting--
	select {
	case <-gone:
	case <-deadline:
	default:
		f.turn++
		*t = Ticket[T]{f, f.turn}
		return Lead
	}
	f.handOverLocked()
	return GaveUp
}

func (f *flight[T]) leave(late bool) Outcome {
	f.group.mu.Lock()
	defer f.group.mu.Unlock()
	if late {
		f.closeLocked()
	}
	if f.waiting--; f.waiting > 0 {
		return GaveUp
	}
	select {
	case <-f.lead: // nobody is left to lead
		f.vacateLocked()
	default:
	}
	return GaveUp
}

// handOverLocked offers the lead to those who wait. Without any the flight ends.
func (f *flight[T]) handOverLocked() {
	f.turn++ // whatever this leader calls after that is ignored
	if f.waiting == 0 {
		f.vacateLocked()
		return
	}
	if f.delay.Batch.Calls > 0 {
		f.delayLocked(Delay{})
	}
	f.lead <- struct{}{} // has room: the one before was taken by the leader who calls this
}

// vacateLocked ends a flight that nobody is left to lead.
func (f *flight[T]) vacateLocked() {
	f.sealLocked()
	if f.watched {
		f.outcome = Vacant
		close(f.done)
	}
}

func (f *flight[T]) sealLocked() {
	f.closeLocked()
	f.sealed = true
	f.group.ended.Add(1)
}

// closeLocked ends the joining. Those who wait already go on waiting.
func (f *flight[T]) closeLocked() {
	if f.group.flights[f.key] == f {
		delete(f.group.flights, f.key)
	}
}

// Waiting is how many requests wait in flights that may be joined.
func (g *Group[T]) Waiting() (n int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, f := range g.flights {
		n += f.waiting
	}
	return n
}

// Flights is how many flights may be joined.
func (g *Group[T]) Flights() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return len(g.flights)
}
