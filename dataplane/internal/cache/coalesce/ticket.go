package coalesce

// Ticket is the lead of a flight, and nobody has one but its leader. He calls
// Share, ReleaseWaiters, Fail or FailAll when he knows the answer. Abandon ends the lead in any
// case: whoever owns a Ticket calls that at the end, on every path; after any
// other end it does nothing. A copy is the same lead.
//
// The zero Ticket is none: its methods do nothing.
type Ticket[T any] struct {
	flight *flight[T]
	turn   int
}

// Share ends the flight with an answer, or as ReleaseWaiters does if build says that it
// is not good for the others. build is called only if somebody waits, and after
// nobody can join any more.
func (t *Ticket[T]) Share(build func() (result T, ok bool)) {
	f, awaited := t.seal()
	if !awaited {
		return
	}
	defer close(f.done) // with Alone, should build panic
	if result, ok := build(); ok {
		f.outcome, *f.result = Shared, result
	}
}

// ReleaseWaiters ends the flight without an answer for the others, who ask alone.
func (t *Ticket[T]) ReleaseWaiters() {
	if f, awaited := t.seal(); awaited {
		close(f.done)
	}
}

// Fail tells that the provider failed. One of those who wait tries once more; if
// that was the second failure the result goes to all of them.
func (t *Ticket[T]) Fail(result T) {
	f := t.leads()
	if f == nil {
		return
	}
	defer f.group.mu.Unlock()
	if f.failures++; f.failures < maxFailures {
		f.handOverLocked()
		return
	}
	f.sealLocked()
	if f.isAwaitedLocked() {
		f.outcome, *f.result = Failed, result
		close(f.done)
	}
}

// FailAll tells that the provider failed and wants nobody to try again soon: the
// result goes to all who wait, after the first failure too.
func (t *Ticket[T]) FailAll(result T) {
	if f := t.leads(); f != nil {
		f.failures = maxFailures - 1 // only the leader counts them
		f.group.mu.Unlock()
		t.Fail(result)
	}
}

// Retry asks whether a leader whose attempt failed may make another one itself.
// While others wait it counts as the one more try that a flight has; while
// nobody does the leader's own policy is the only one.
func (t *Ticket[T]) Retry() bool {
	f := t.leads()
	if f == nil {
		return true
	}
	defer f.group.mu.Unlock()
	if f.waiting == 0 {
		return true
	}
	if f.failures+1 >= maxFailures {
		return false
	}
	f.failures++
	return true
}

// Delay is what holds a leader up: a wait for quota, or the other calls of its batch. The zero value is none.
type Delay struct {
	Until    int64 // about when the request will be sent, on the node's clock
	Caller   string
	Rank     int   // of the caller's priority
	Personal bool  // other callers might not have to wait
	Batch    Batch // set alone, by LeadOrWatch
}

// Delay tells those who wait. A leader ends its delay before it ends its lead.
func (t *Ticket[T]) Delay(d Delay) {
	f := t.leads()
	if f == nil {
		return
	}
	defer f.group.mu.Unlock()
	f.delayLocked(d)
}

// JoinableUntil keeps requests that arrive later from waiting for a response that would be too old
// for them. Those that wait already go on waiting.
func (t *Ticket[T]) JoinableUntil(until int64) {
	f := t.leads()
	if f == nil {
		return
	}
	defer f.group.mu.Unlock()
	f.until = until
}

// IsWaitedFor reports whether somebody waits for this leader.
func (t *Ticket[T]) IsWaitedFor() bool {
	f := t.leads()
	if f == nil {
		return false
	}
	defer f.group.mu.Unlock()
	return f.waiting > 0
}

// Abandon tells that the leader leaves with nothing learnt of the provider: its
// client went away, its limit refused it, it panicked. Another one leads.
func (t *Ticket[T]) Abandon() {
	if f := t.leads(); f != nil {
		defer f.group.mu.Unlock()
		f.handOverLocked()
	}
}

// leads returns the flight, with the group locked, if the caller leads it and it has
// not ended.
func (t *Ticket[T]) leads() *flight[T] {
	f := t.flight
	if f == nil {
		return nil
	}
	f.group.mu.Lock()
	if t.turn != f.turn || f.sealed {
		f.group.mu.Unlock()
		return nil
	}
	return f
}

// seal ends the joining, and returns the flight if the caller still leads it.
func (t *Ticket[T]) seal() (f *flight[T], awaited bool) {
	if f = t.leads(); f == nil {
		return nil, false
	}
	defer f.group.mu.Unlock()
	f.sealLocked()
	return f, f.isAwaitedLocked()
}
