package standby

import (
	"time"

	"apiproxy.internal/shared/quota"
)

// Messages can be lost or late, so the leader must work out which promise (standby lease) a node may hold. A
// response normally has a stamp, a rising number that the node confirms by repeating it. This file applies reports
// and builds responses; share.go has the state and its rules.

// Report is the standby part of a node's report.
type Report struct {
	quota.PromiseReport
	Node    string
	Process Process
	// Share is Receive's previous result for this process, or nil in its first report.
	Share *Share
	// Follows is true if the node follows this ledger's leader.
	Follows bool
	// EarlierPeriod is true if the report is about a period that is over.
	EarlierPeriod bool
}

// Booking is a report's effect on the ledger's totals.
type Booking struct {
	// MaybeForeign bounds the newly reported use that the ledger may have counted already: the provider's
	// counters made it look like another program's.
	MaybeForeign int64
	// Unsettled is the part of the newly reported use that crashed processes may not have spent.
	Unsettled int64
}

// Receive applies a report, and returns the share of its process. open is false while the ledger sends
// no responses.
func (s *Shares) Receive(now time.Time, report Report, open bool) (*Share, Booking) {
	r := report.Sane()
	if report.EarlierPeriod {
		r.Promise, r.Drawn, r.Counted = inLaterPeriod(r.Promise), 0, 0
	}
	share, isFirst := report.Share, report.Share == nil
	if isFirst {
		share = s.findOrAdd(report.Node, r.Holder)
	}
	drawn := max(r.Drawn-share.reserved, 0)
	booking := Booking{Unsettled: min(r.Unsettled, drawn)}
	changed := isFirst || share.isAbsent() || share.maybeForeign > 0
	if changed {
		booking.MaybeForeign = share.applyReconnect(drawn)
	}
	if isFirst {
		share.beginProcess(now, report.Process)
	}
	if r.Drawn > share.reserved || r.Counted > share.counted {
		share.reserved = max(share.reserved, r.Drawn)
		share.counted = max(share.counted, r.Counted)
		changed = true
	}
	if known := maxPromise(share.stored, share.unrecorded); share.raisedStamp == 0 && maxPromise(known, r.Promise) != known {
		// The node holds more than the record shows, as when the store has lost a write.
		share.unrecorded = maxPromise(share.unrecorded, r.Promise)
		share.promisedAt = now
		changed = true
	}
	if report.Follows && r.Stamp > share.confirmedStamp && r.Stamp <= s.lastStamp {
		changed = changed || share.isSilent() || !share.followsThisLedger() || (share.draining && r.Promise != share.confirmed)
		share.confirmedStamp = r.Stamp
		share.confirmed = r.Promise
		share.confirmedAt = now
		share.presence = responsive
	} else if !open {
		share.confirmedAt = now
	}
	if changed {
		s.updateTotals()
	}
	return share, booking
}

// beginProcess forgets the messages of the previous process. The record's entry and the file's
// reservations remain.
func (share *Share) beginProcess(now time.Time, p Process) {
	*share = Share{
		node: share.node, fileID: share.fileID, process: p, confirmedAt: now, promisedAt: share.promisedAt,
		stored: share.stored, writing: share.writing, unrecorded: share.unrecorded, reserved: share.reserved, counted: share.counted,
	}
}

// SetDraining says whether a node is going out of service. Its promise is then recalled.
func (s *Shares) SetDraining(share *Share, draining bool) {
	if share.draining != draining {
		share.draining = draining
		s.updateTotals()
	}
}

// Left applies the final report of a stopping process, which has confirmed the given stamp.
func (s *Shares) Left(share *Share, stamp int64) {
	if stamp == share.confirmedStamp {
		s.end(share)
	}
}

// Died says that a process is proven to have ended. A node uses its promise only after
// quota.StandbyAfter without a response. If it died sooner, it has reserved nothing more.
func (s *Shares) Died(now time.Time, share *Share) {
	if since := now.UnixNano() - share.ConfirmedStamp(); since >= 0 && quota.Stretch(since) < quota.StandbyAfter {
		s.end(share)
	}
}

// end frees the promise of a process that has ended. It does nothing unless the node follows this ledger, because
// it may otherwise hold a promise from another leader.
func (s *Shares) end(share *Share) {
	if share.followsThisLedger() {
		share.ended = true
		s.updateTotals()
	}
}

// storeTimeout is how long writes may hang or fail before responses lose their stamps. Nodes then
// begin to use their standby shares, as they do without a leader.
const storeTimeout = 250 * time.Millisecond

// Draft is the standby part of a response, before the ledger decides whether to send it.
type Draft struct {
	// Urgent is true if it should be sent now, and not with the next regular response.
	Urgent   bool
	response quota.PromiseAnswer
	stamped  bool
}

// Draft prepares a response. overdue says that the previous one would have been confirmed by now.
func (s *Shares) Draft(now time.Time, w *Window, share *Share, overdue bool) Draft {
	d := Draft{response: quota.PromiseAnswer{Counted: share.counted}}
	if w.Closed || share.ended || (!w.TryingSince.IsZero() && now.Sub(w.TryingSince) > storeTimeout) {
		share.confirmedAt = now // A node that gets no stamp cannot confirm one, so it is not silent.
		return d
	}
	d.stamped = true
	d.Urgent = share.firstStamp == 0 || share.counted != share.countedSent
	// Until the share is fenced, an earlier leader could lower the stored promise.
	if share.fence != fenced {
		return d
	}
	p := minPromise(s.target(now, w, share), share.stored)
	if w.Writing { // The write may fail, so both records must cover the promise.
		p = minPromise(p, share.writing)
	}
	d.response.Terms = &quota.PromiseTerms{Promise: p}
	d.response.Recall = (share.draining || s.recalling || w.OtherNamesWait) && p.Ceiling < share.upperBound().Ceiling
	recall := d.response.Recall && (p.Ceiling < share.sent.Ceiling || overdue)
	doubled := p.Ceiling-share.reserved > 2*(share.sent.Ceiling-share.reserved) && p.Ceiling > share.reserved
	d.Urgent = d.Urgent || recall || share.raisedStamp == 0 || doubled
	return d
}

// Send stamps a draft that is about to be sent, and records its contents. The caller fills in all terms
// but the promise.
func (s *Shares) Send(now time.Time, share *Share, d Draft) *quota.PromiseAnswer {
	response := new(d.response)
	if !d.stamped {
		return response
	}
	s.lastStamp = max(s.lastStamp+1, now.UnixNano())
	response.Stamp = s.lastStamp
	share.countedSent = response.Counted
	if share.firstStamp == 0 {
		share.firstStamp = s.lastStamp
	}
	if response.Terms == nil {
		return response
	}
	p := response.Terms.Promise
	if share.raisedStamp == 0 || maxPromise(p, share.sent) != share.sent {
		share.raisedStamp = s.lastStamp
	}
	share.sent = p
	share.promisedAt = now
	return response
}
