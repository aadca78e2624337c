package dispatch

import (
	"errors"
	"os"
	"time"

	"apiproxy.internal/dataplane/internal/cache/decision"
	"apiproxy.internal/dataplane/internal/outcome"
	"apiproxy.internal/dataplane/internal/upstream"
	"apiproxy.internal/dataplane/internal/upstream/selection"
)

// An upstream is unresponsive while orphans show that it responds to nothing; see upstream.Silence. A read
// that has a spare or a stale copy waits there only briefly. chooseFirst handles the other requests.

// mayLeaveSuspect reports whether a first attempt is at an upstream that is unresponsive, and a spare or a
// stale copy could serve the read.
func (x *Dispatcher) mayLeaveSuspect() bool {
	silence := &x.Server.Health.Silence
	if !silence.IsUnresponsive(x.Began) || x.Attempts > 1 || !x.isQuickRead() {
		return false
	}
	isSooner := silence.Timeout() < x.in.Plan.Timeouts.Read && x.hasTime(silence.Timeout())
	return isSooner && x.hasBackup()
}

func (x *Dispatcher) hasBackup() bool { return x.hasStaleCopy() || x.hasSpareForRead() }

// hasWorkingBackup leaves out a doubtful spare, which is worth one attempt but not an open breaker.
func (x *Dispatcher) hasWorkingBackup(now int64) bool {
	return x.hasStaleCopy() || (x.hasSpareForRead() && x.canTakeOver(now, selection.Working, x.Server.Breaker))
}

// failAbandonedProbe follows an attempt without a response. Otherwise one caller after another would give
// up as the probe of a silent upstream, and its breaker would never open again.
func (x *Dispatcher) failAbandonedProbe() {
	if x.permit.IsProbe() && x.in.Session.Gone() && x.Server.Health.Silence.IsUnresponsiveOrLapsed() && x.isQuickRead() && x.hasBackup() {
		x.Conclude(x.Attempt, outcome.AttemptTimeout, x.env.Clock())
	}
}

// awaitUnresponsive gives up early. That is no failure for the breaker, because the read may take as long anywhere.
func (x *Dispatcher) awaitUnresponsive(conn *upstream.Conn) error {
	conn.SetLimit(time.Now().Add(x.Server.Health.Silence.Timeout()))
	defer conn.SetLimit(x.deadline)
	err := x.awaitResponse(conn)
	x.leftUnresponsive = errors.Is(err, os.ErrDeadlineExceeded)
	if !x.leftUnresponsive {
		return err
	}
	now, ended := x.env.Clock(), outcome.AttemptCanceled
	if x.in.Session.Gone() {
		x.Server.Health.Silence.NoteTooLate(now)
	}
	if x.permit.IsProbe() { // It keeps the breaker open.
		ended = outcome.AttemptTimeout
	}
	x.Server.Health.Silence.NoteLeft(now)
	x.Conclude(x.Attempt, ended, now)
	return err
}

// hasStaleCopy reports whether a failure would get the caller a stale copy.
func (x *Dispatcher) hasStaleCopy() bool { return x.hasStaleCopyFor(decision.Failed) }

// hasStaleCopyFor is false for a caller that demands new data.
func (x *Dispatcher) hasStaleCopyFor(cause decision.Cause) bool {
	return x.turn.Stored.Found && !x.turn.WantsNewer() && x.turn.Fall(x.env.Clock(), cause, x.in.Snap.ServeStale) != decision.Refuse
}
