package proxy

import (
	"bytes"
	"time"

	"apiproxy.internal/dataplane/internal/cache/coalesce"
	"apiproxy.internal/dataplane/internal/cache/decision"
	"apiproxy.internal/dataplane/internal/cache/turn"
	"apiproxy.internal/dataplane/internal/outcome"
)

const (
	// batchPatience is how long in all a batch waits for other requests, and a single call for batches.
	// A batch is as slow as its slowest call, which the other request may not want.
	batchPatience = 2 * time.Second
	// maxFailedWaits is how often a batch waits for a leader that fails or leaves.
	maxFailedWaits = 2
)

// patienceLeft is how much longer the request may wait for the response to another one.
func (x *exchange) patienceLeft() time.Duration {
	switch {
	case !x.turn.IsBatch():
		return patience(x.plan)
	case x.turn.HasWrites(): // A transaction is not delayed to save a read.
		return 0
	}
	return x.batchPatienceLeft()
}

func (x *exchange) batchPatienceLeft() time.Duration {
	return min(batchPatience, patience(x.plan)) - x.batchWait
}

// mergeBatch waits for the calls that other requests have sent, and then leads the rest. It returns true
// if there is a rest. beforeWait, if not nil, is called before each wait.
func (p *Proxy) mergeBatch(x *exchange, beforeWait func()) bool {
	t := &x.turn
	for failed := 0; x.plan.State(p.Clock()) == outcome.Closed; {
		watches := t.LeadOrWatch(&p.flights, failed < maxFailedWaits && x.patienceLeft() > 0)
		if watches == nil {
			return x.ended == p.flights.Ended() || !p.serveIfComplete(x)
		}
		if beforeWait != nil {
			beforeWait()
		}
		failed += p.awaitCalls(x, watches)
		switch {
		case x.left().happened() || p.isCutOff():
			return p.refuse(x, p.unanswered(outcome.AttemptCanceled))
		case p.isRevoked(x):
			return p.refuseRevoked(x)
		case p.serveIfComplete(x):
			return false
		}
	}
	return true
}

// awaitCalls gives the batch the results of those flights. It returns what counts towards maxFailedWaits.
func (p *Proxy) awaitCalls(x *exchange, watches []coalesce.Watch[turn.Shared]) (failed int) {
	begin := time.Now()
	expired := make(chan time.Time)
	timer := time.AfterFunc(x.patienceLeft(), func() { close(expired) })
	defer timer.Stop()
	for _, w := range watches {
		how, result := w.Wait(x.left(), expired)
		switch {
		case how == coalesce.Shared && x.turn.Hold(w.Place, &result):
		case how == coalesce.Shared, how == coalesce.Vacant:
			failed = max(failed, 1)
		default:
			failed = maxFailedWaits
		}
	}
	x.batchWait += time.Since(begin)
	x.waited = p.Clock()
	return failed
}

// serveIfComplete looks up the calls that a batch lacks, and responds if it has all results then.
func (p *Proxy) serveIfComplete(x *exchange) bool {
	x.ended = p.flights.Ended()
	x.turn.LookForRest(p.Clock())
	return p.serveFound(x, decision.Merged)
}

// mergeAgain follows a batch's wait for quota, during which others may have sent its calls. If so, the
// reservation goes back, and only the rest is reserved.
func (p *Proxy) mergeAgain(x *exchange) (reserved, responded bool) {
	before := bytes.Clone(x.request.Body)
	reserved = true
	refund := func() {
		p.close(x, x.attempt)
		reserved = false
	}
	if p.serveIfComplete(x) || !p.mergeBatch(x, refund) {
		return false, true
	}
	x.ask()
	if !bytes.Equal(before, x.request.Body) {
		refund()
	}
	return reserved || p.reserve(x, p.Clock(), false), false
}
