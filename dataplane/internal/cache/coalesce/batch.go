package coalesce

import "time"

// Batch describes the calls that a request with several keys still needs. The zero value is a
// request with one key.
type Batch struct {
	Calls int  // with and without a key
	Slow  bool // One of them can take many seconds.

	id uint64 // tells the leaders apart
}

// Watch is the interest of a batch in one flight. Unlike a request in Wait, a batch is never offered
// the lead, because it may be waiting for another flight at that moment.
type Watch[T any] struct {
	Place  int   // among the keys
	leader Batch // when the watch began
	flight *flight[T]
}

// LeadOrWatch is for a request with several keys, and one ticket for each. Empty keys are skipped.
// With mayWait, it watches the flights of those keys that are worth it. If there are none, it leads
// every key that is free. So a batch that waits leads nothing, and no two can wait for each other.
func (g *Group[T]) LeadOrWatch(tickets []Ticket[T], keys []string, b Batch, mayWait bool) (watches []Watch[T]) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for i, key := range keys {
		if f := g.watchableLocked(key, b); mayWait && f != nil {
			f.expectWaitersLocked()
			f.watched = true
			watches = append(watches, Watch[T]{Place: i, leader: f.delay.Batch, flight: f})
		}
	}
	if watches != nil {
		return watches
	}
	g.batches++
	b.id = g.batches
	for i, key := range keys {
		if key != "" && g.flights[key] == nil {
			g.beginLocked(&tickets[i], key)
			tickets[i].flight.delay.Batch = b
		}
	}
	return nil
}

// watchableLocked is the flight of a key, unless its leader waits for quota or is slower than b.
func (g *Group[T]) watchableLocked(key string, b Batch) *flight[T] {
	f := g.joinableLocked(g.flights[key])
	if f == nil || f.delay.Until != 0 || (f.delay.Batch.Slow && !b.Slow) {
		return nil
	}
	return f
}

// IsUnderway reports whether LeadOrWatch would watch a flight for each call.
func (g *Group[T]) IsUnderway(keys []string, b Batch) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	n := 0
	for _, key := range keys {
		if g.watchableLocked(key, b) != nil {
			n++
		}
	}
	return n == b.Calls
}

// AreWhole reports whether the leaders of the watched flights have no other calls.
func AreWhole[T any](watches []Watch[T]) bool {
	watched := map[Batch]int{}
	for _, w := range watches {
		watched[w.leader]++
	}
	for leader, n := range watched {
		if n < leader.Calls {
			return false
		}
	}
	return true
}

// Wait waits for the end of the flight, until gone is closed or until deadline delivers. The outcome is
// Vacant if the leader has left or has begun to wait for quota. As with Group.Wait, nobody can join
// a flight after it has outlasted a deadline.
func (w Watch[T]) Wait(gone <-chan struct{}, deadline <-chan time.Time) (o Outcome, result T) {
	f := w.flight
	for {
		select {
		case <-f.done: // A result counts even after the deadline.
			return f.outcome, *f.result
		default:
		}
		delay, changed := f.watch()
		if delay.Until != 0 {
			return Vacant, result
		}
		select {
		case <-f.done:
		case <-changed:
		case <-gone:
			return GaveUp, result
		case <-f.group.Stop:
			return GaveUp, result
		case <-deadline:
			f.group.mu.Lock()
			f.closeLocked()
			f.group.mu.Unlock()
			return GaveUp, result
		}
	}
}
