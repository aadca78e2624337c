package period

import (
	"slices"
	"time"

	"apiproxy.internal/shared/quota"
)

// This file changes standby shares when a node reports or ends, when it gets a response, and when
// the store returns a record. standby.go has their state, and the rules that these changes keep.

// applyPromiseReport applies what a report says about the node's standby share. obeys is true if
// the node follows this ledger's leader.
func (l *Ledger) applyPromiseReport(now time.Time, a *account, obeys bool, report quota.PeriodReport) {
	s := &l.standby
	if report.Standby == nil {
		return
	}
	r := report.Standby.Sane()
	if report.Number < l.period.Number {
		r.Promise, r.Drawn, r.Counted = inLaterPeriod(r.Promise), 0, 0
	}
	share, changed := a.share, false
	if share == nil {
		// This is the first report of a process. What was exchanged with the previous process is
		// forgotten, but what the record withholds and the file has reserved remains.
		share = s.findOrAdd(a.node, r.Holder)
		changed = true
		l.applyReturn(share, r)
		*share = standbyShare{node: share.node, fileID: share.fileID, account: a, confirmedAt: now, promisedAt: share.promisedAt,
			stored: share.stored, writing: share.writing, unrecorded: share.unrecorded, reserved: share.reserved, counted: share.counted}
		a.share = share
	} else if share.absent || share.maybeForeign > 0 {
		changed = true
		l.applyReturn(share, r)
	}
	if !l.params.Estimated { // Unsettled estimates may be spent again, so they must be known better.
		l.period.Unsettled += min(r.Unsettled, max(r.Drawn-share.reserved, 0))
	}
	if r.Drawn > share.reserved || r.Counted > share.counted {
		share.reserved = max(share.reserved, r.Drawn)
		share.counted = max(share.counted, r.Counted)
		changed = true
	}
	if known := maxPromise(share.stored, share.unrecorded); share.raisedStamp == 0 && maxPromise(known, r.Promise) != known {
		// The node holds more than the record shows, so the store has lost a write.
		share.unrecorded = maxPromise(share.unrecorded, r.Promise)
		share.promisedAt = now
		changed = true
	}
	if obeys && r.Stamp > share.confirmedStamp && r.Stamp <= s.lastStamp {
		changed = changed || share.silent || !share.followsThisLedger() || share.draining && r.Promise != share.confirmed
		share.confirmedStamp = r.Stamp
		share.confirmed = r.Promise
		share.confirmedAt = now
		share.silent = false
	} else if !l.open {
		share.confirmedAt = now
	}
	if changed {
		s.updateTotals()
	}
}

// Draining says whether a node is going out of service. Its promise is then recalled, so that no
// units are lost if it stops while no leader can receive its last report.
func (l *Ledger) Draining(node string, draining bool) {
	if a := l.accounts[node]; a != nil && a.share != nil && a.share.draining != draining {
		a.share.draining = draining
		l.standby.updateTotals()
	}
}

// Dead says that a node's process is proven to have ended. A node uses its promise only after
// quota.StandbyAfter without a response. If it died sooner, it has reserved nothing more, and its
// promise is free for other nodes.
func (l *Ledger) Dead(now time.Time, node string) {
	l.markDead(node)
	a := l.accounts[node]
	if a == nil || a.share == nil {
		return
	}
	if since := now.UnixNano() - a.share.confirmedStamp; since >= 0 && quota.Stretch(since) < quota.StandbyAfter {
		l.endShare(a.share)
	}
}

// endShare frees the promise of a process that has ended. It does nothing if the node may have held
// a promise from another leader.
func (l *Ledger) endShare(share *standbyShare) {
	if share.followsThisLedger() {
		share.ended = true
		l.standby.updateTotals()
	}
}

// Expect says which nodes may come back. The entries of the other nodes are merged into one once
// their promises have expired. The same holds for a node that has come back without its file.
func (l *Ledger) Expect(expected func(node string) bool) {
	for _, share := range l.standby.shares {
		a := l.accounts[share.node]
		share.abandoned = !expected(share.node) || a != nil && a.share != share
	}
}

// storeTimeout is how long writes may hang or fail before responses lose their stamps. Nodes then
// begin to use their standby shares, as they do without a leader.
const storeTimeout = 250 * time.Millisecond

// promiseResponse builds the standby part of a response. stamped says that stampResponse has to
// complete it if it is sent. urgent says that it should be sent now, and not with the next regular
// response.
func (l *Ledger) promiseResponse(now time.Time, share *standbyShare) (response quota.PromiseAnswer, stamped, urgent bool) {
	response.Counted = share.counted
	if since := l.writing.since; l.closed || share.ended || !since.IsZero() && now.Sub(since) > storeTimeout {
		share.confirmedAt = now // A node that gets no stamp cannot confirm one, so it is not silent.
		return response, false, false
	}
	urgent = share.firstStamp == 0 || share.counted != share.countedSent
	if !share.fenced {
		return response, true, urgent
	}
	p := minPromise(l.target(now, share), share.stored)
	if l.writing.busy {
		p = minPromise(p, share.writing)
	}
	response.Terms = &quota.PromiseTerms{Promise: p}
	response.Recall = (share.draining || l.standby.recalling || l.carried.standby.shortfall > 0) && p.Ceiling < share.upperBound().Ceiling
	recall := response.Recall && (p.Ceiling < share.sent.Ceiling || now.Sub(share.account.answered) > lost)
	doubled := p.Ceiling-share.reserved > 2*(share.sent.Ceiling-share.reserved) && p.Ceiling > share.reserved
	return response, true, urgent || recall || share.raisedStamp == 0 || doubled
}

// stampResponse completes a response that is about to be sent, and records what it contains.
func (l *Ledger) stampResponse(now time.Time, share *standbyShare, response *quota.PromiseAnswer) {
	s := &l.standby
	s.lastStamp = max(s.lastStamp+1, now.UnixNano())
	response.Stamp = s.lastStamp
	share.countedSent = response.Counted
	if share.firstStamp == 0 {
		share.firstStamp = s.lastStamp
	}
	if response.Terms == nil {
		return
	}
	p := response.Terms.Promise
	if share.raisedStamp == 0 || maxPromise(p, share.sent) != share.sent {
		share.raisedStamp = s.lastStamp
	}
	response.Terms = l.terms(p)
	share.sent = p
	share.promisedAt = now
}

// applyStoredPromises applies the record that the store holds after a write was tried. ours says
// that the record is the one that this ledger wrote, and otherWriter that another process has
// written a new one. outdated says that the record may lack promises that nodes still hold.
func (l *Ledger) applyStoredPromises(found quota.PeriodRecord, ours, otherWriter, outdated bool) {
	s := &l.standby
	for _, share := range s.shares {
		if outdated {
			share.unrecorded = maxPromise(share.unrecorded, share.stored)
		}
		share.fenced = ours && (share.fenced || share.fencing)
		share.fencing = false
		if !ours { // The write may still take effect, with smaller entries.
			share.raisedStamp = 0
		}
		if otherWriter {
			share.firstStamp, share.ended = 0, false
		}
	}
	if otherWriter {
		s.otherWriterAt = time.Time{}
	}
	s.load(found, l.period.Number)
	s.shares = slices.DeleteFunc(s.shares, func(share *standbyShare) bool {
		empty := share.stored == quota.Promise{} && share.unrecorded == quota.Promise{} && share.reserved == share.counted && share.released == 0
		return share.abandoned && empty && l.accounts[share.node].lacksShare(share)
	})
	s.updateTotals()
}

// lacksShare reports whether the node's current process does not use the share. a may be nil.
func (a *account) lacksShare(share *standbyShare) bool { return a == nil || a.share != share }
