package coalesce

import "time"

// Watch is the interest of a batch in one flight. Unlike a request in Wait, a batch is never offered
// the lead, because it may be waiting for another flight at that moment.
type Watch[T any] struct {
	Place  int // among the keys
	flight *flight[T]
}

// LeadOrWatch is for a request with several keys, and one ticket for each. Empty keys are skipped.
// With mayWait, it watches the flights of those keys whose leaders do not wait for quota. If there
// are none, it leads every key that is free. So a batch that waits leads nothing, and no two can wait
// for each other.
func (g *Group[T]) LeadOrWatch(tickets []Ticket[T], keys []string, mayWait bool) (watches []Watch[T]) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for i, key := range keys {
		if f := g.flights[key]; mayWait && f != nil && f.delay.Until == 0 {
			f.expectWaitersLocked()
			f.watched = true
			watches = append(watches, Watch[T]{Place: i, flight: f})
		}
	}
	if watches != nil {
		return watches
	}
	for i, key := range keys {
		if key != "" && g.flights[key] == nil {
			g.beginLocked(&tickets[i], key)
			tickets[i].flight.delay.InBatch = true
		}
	}
	return nil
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
