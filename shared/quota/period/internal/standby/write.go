package standby

import (
	"slices"
	"time"

	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/period/internal/reservation"
)

// A promise (standby lease) must be stored before it is sent, so that a later leader withholds it too.
// This file converts between shares and the stored record. Fencing keeps earlier leaders from
// lowering an entry; see share.go.

// BeginWrite records that a plan is being written, and returns the entries for the record, or nil
// if there are none.
func (s *Shares) BeginWrite(plan Plan) *[]quota.PromiseEntry {
	var entries []quota.PromiseEntry
	for i, share := range s.all {
		share.writing = plan.entries[i].promise
		if share.fence == unfenced && share.followsThisLedger() {
			share.fence = fencing
		}
		// An entry is kept even without a promise. If the node has missed the response that confirmed its
		// reservations, a later leader can then tell which of them the record's total includes already.
		if share.writing != (quota.Promise{}) || plan.entries[i].released > 0 || share.reserved > share.counted || (share.reserved > 0 && !share.abandoned) {
			entries = append(entries, quota.PromiseEntry{
				Node: share.node, Holder: share.fileID, Promise: share.writing, Drawn: share.reserved, Released: plan.entries[i].released,
			})
		}
	}
	s.updateTotals()
	if entries == nil {
		return nil
	}
	return &entries
}

// EndWrite applies the record that the store has after a write was tried. number is the current
// period. rolledBack says that the record is older than one that the store had before.
func (s *Shares) EndWrite(found quota.PeriodRecord, number int64, outcome reservation.Outcome, rolledBack bool) {
	for _, share := range s.all {
		if outcome == reservation.Succeeded {
			if share.fence == fencing {
				share.fence = fenced
			}
			continue
		}
		share.fence = unfenced
		share.raisedStamp = 0 // The write may still take effect, with smaller entries.
		// The node still holds its promise if the store has lost it, or if an older release, which drops all
		// entries, wrote the record.
		if rolledBack || found.Promises == nil {
			share.unrecorded = maxPromise(share.unrecorded, share.stored)
		}
		if outcome == reservation.Overtaken { // The node may follow the other writer now.
			share.firstStamp, share.ended = 0, false
		}
	}
	if outcome == reservation.Overtaken {
		s.otherWriterAt = time.Time{}
	}
	s.load(found, number)
	s.all = slices.DeleteFunc(s.all, func(share *Share) bool {
		empty := share.stored == quota.Promise{} && share.unrecorded == quota.Promise{} && share.reserved == share.counted && share.released == 0
		return share.abandoned && empty && !s.isInUse(share)
	})
	s.updateTotals()
}

// load replaces the stored promises by the entries of a record. number is the current period; the
// record is of that period or an earlier one.
func (s *Shares) load(r quota.PeriodRecord, number int64) {
	for _, share := range s.all {
		share.stored, share.writing = quota.Promise{}, quota.Promise{}
		share.released = 0
	}
	if r.Promises != nil {
		for _, e := range *r.Promises {
			if r.Number < number {
				e.Promise, e.Drawn = inLaterPeriod(e.Promise), 0
				e.Released = 0
			}
			share := s.findOrAdd(e.Node, e.Holder)
			share.stored = e.Sane()
			share.released = min(max(e.Released, 0), quota.MaxTotal)
			share.counted = max(share.counted, min(e.Drawn, quota.MaxTotal))
			share.reserved = max(share.reserved, share.counted)
		}
	}
	for _, share := range s.all {
		if maxPromise(share.stored, share.unrecorded) == share.stored {
			share.unrecorded = quota.Promise{}
		}
	}
	s.updateTotals()
}
