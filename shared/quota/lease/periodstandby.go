package lease

import (
	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/limit"
)

// A node must keep serving a period, such as a monthly quota, while the leader is unavailable. So the
// leader sets a standby share aside for it in advance (shared/quota/period/standby.go). Without a leader, the
// node reserves units from that share in small steps. It writes each step to its disk before requests
// can take it, so a restarted node cannot spend the same units again.
//
// A "promise" is the leader's lease on such a share, and a "draw" is a reservation from it. A "stamp" is
// a sequence number in the leader's responses, which reports acknowledge. A promise's Hold is its
// lifetime, and 0 if there is none. p.piece has the node's bucket for the current period.
//
// A period's number rises by its length in seconds. Idle shares are explained in idleshare.go.
// Amounts are in thousandths of a unit, and times are on the node's clock.

// Draws is the entry for one window in the node's standby file. The zero value needs no entry.
type Draws struct {
	// Number identifies the period.
	Number int64 `json:"period"`
	// Drawn is the sum that the node has reserved in that period.
	Drawn int64 `json:"drawn,omitempty"`
	// Counted is the part of Drawn that a leader has stored in its record.
	Counted int64 `json:"counted,omitempty"`
	// Unsettled is the part of Drawn that may be unspent if the process crashes. The leader then
	// withholds it as unaccounted, instead of counting it as used.
	Unsettled int64 `json:"unsettled,omitempty"`
	// Promise is stored only while the node uses its share. At other times a crash leaves no
	// promise for the next process, so the leader can free the promise if it learns of the crash
	// in time.
	Promise HeldPromise `json:"promise,omitzero"`
}

// HeldPromise is a promise of the leader, with its times converted to the node's clock.
type HeldPromise struct {
	quota.PromiseTerms
	// Of is the number of the period in which the promise was made.
	Of int64 `json:"of"`
	// Until is when the promise expires.
	Until int64 `json:"until"`
	// Period Of ends between Earliest and Latest. The node cannot know the exact time, because
	// messages take time and clocks drift.
	Earliest int64 `json:"earliest"`
	Latest   int64 `json:"latest"`
}

// Shifted returns the promise with its times converted to a clock that is ahead by the given
// amount.
func (h HeldPromise) Shifted(by int64) HeldPromise {
	if h != (HeldPromise{}) {
		h.Until, h.Earliest, h.Latest = h.Until+by, h.Earliest+by, h.Latest+by
	}
	return h
}

// periodBounds returns the time by which a period has certainly begun, and the time until which it
// certainly lasts. It reports false if the promise does not cover that period.
func (h *HeldPromise) periodBounds(number int64) (begin, end int64, ok bool) {
	if number == h.Of {
		return 0, h.Earliest, true
	}
	if h.Count == 0 || number < h.First || (number-h.First)%h.Seconds != 0 {
		return 0, 0, false
	}
	// The promise covers Count later periods of equal length. The possible clock drift grows with time, so each
	// period is narrowed more than the one before it.
	n, length := (number-h.First)/h.Seconds, h.Seconds*quota.Second
	begin = h.Latest + n*length + h.margin(n*(quota.Stretch(length)-length))
	end = h.Earliest + (n+1)*length - h.margin((n+1)*(length/quota.Drift))
	return begin, end, n < h.Count
}

// margin bounds the allowance for clock drift by MaxMargin. After eight hours, the full allowance would leave
// almost nothing of a one-minute period. A clock that drifts further can exceed the limit by this node's share.
func (h *HeldPromise) margin(drift int64) int64 {
	if h.MaxMargin == 0 {
		return drift
	}
	return min(drift, h.MaxMargin)
}

// nextPeriod returns the number of the first period after the given one that may not be over yet.
// periodBounds tells whether the promise covers it.
func (h *HeldPromise) nextPeriod(now, number int64) int64 {
	length := max(h.Seconds, 1) * quota.Second
	n := max(now-h.Latest, 0) / quota.Stretch(length)
	if h.MaxMargin > 0 {
		n = max(n, (now-h.Latest-h.MaxMargin)/length)
	}
	if next := h.First + n*h.Seconds; next > number {
		return next
	}
	return number + h.Seconds
}

// periodStandby is a node's standby share of a period. The mutex of the Period guards it.
//
// The following always holds:
//
//  1. counted <= reserved. Both return to 0 at a boundary.
//  2. The node reserves only between beginsAt and promise.Until, and only up to promise.Ceiling.
//  3. A step is on the disk before it is added to reserved and to the bucket.
//  4. Reports confirm stamp only before beginsAt, and only while promiseOnDisk is false. A
//     confirmation thus tells the leader that neither this process nor a later one can use more
//     than the promise in that report.
type periodStandby struct {
	// fileID identifies the node's standby file. While it is empty, the node asks for no promise.
	fileID string
	// promise is the newest promise, the one that the previous process left in the file, or an idle
	// share.
	promise HeldPromise
	// reserved is the sum of the node's draws in this period. counted is the part that a leader has
	// stored.
	reserved, counted int64
	// unsettled is Draws.Unsettled of a crashed process, until a leader has counted it.
	unsettled int64
	// stamp is the newest stamp from the current leader, or 0 if there is none.
	stamp int64
	// beginsAt is when the node begins to use its share. Each new stamp postpones it.
	beginsAt int64
	// mustConfirm is true while the leader waits for a report that repeats stamp.
	mustConfirm bool
	// takenAtLastStep is the bucket's count of taken micro-tokens after the last step. If the
	// count has not changed since, the node is idle and reserves no more.
	takenAtLastStep int64
	// recorded is the entry that was last written to the file successfully.
	recorded Draws
	// promiseOnDisk is true if the file may hold a promise. A failed write may have stored one.
	promiseOnDisk bool
}

// hasBegun reports whether the node has a promise and the leader has been silent for long enough.
func (s *periodStandby) hasBegun(now int64) bool { return s.promise.Hold > 0 && now >= s.beginsAt }

// usable reports whether the node may reserve from its share at now.
func (s *periodStandby) usable(now int64) bool { return s.hasBegun(now) && now < s.promise.Until }

// beginPeriod moves to a later period, in which nothing is reserved yet.
func (s *periodStandby) beginPeriod() {
	s.promise.Ceiling = s.promise.Next // Next is the ceiling of each later period.
	s.reserved, s.counted, s.takenAtLastStep = 0, 0, 0
	s.unsettled = 0
}

// report returns the standby part of the next report, or nil if the node has no standby file.
func (s *periodStandby) report(now int64) *quota.PromiseReport {
	if s.fileID == "" {
		return nil
	}
	r := &quota.PromiseReport{Holder: s.fileID, Drawn: s.reserved, Counted: s.counted, Unsettled: s.unsettled}
	s.mustConfirm = false
	if !s.hasBegun(now) && !s.promiseOnDisk { // See rule 4 of periodStandby.
		r.Stamp = s.stamp
	}
	if r.Stamp != 0 || now < s.promise.Until {
		r.Promise = s.promise.Promise
	}
	return r
}

// applyPromise applies the standby part of a response about the current period. sentAt is the report's
// send time, and end the earliest time at which the period can end.
func (p *Period) applyPromise(now, sentAt, end int64, a quota.PeriodAnswer) {
	s, response := &p.standby, a.Standby
	if response == nil {
		return
	}
	s.counted = max(s.counted, min(response.Counted, quota.MaxTotal))
	s.reserved = max(s.reserved, s.counted)
	s.unsettled = min(s.unsettled, s.reserved-s.counted)
	if response.Stamp <= s.stamp {
		return
	}
	s.mustConfirm = s.mustConfirm || response.Recall || s.stamp == 0
	s.stamp = response.Stamp
	s.beginsAt = now + quota.StandbyAfter
	if response.Terms != nil {
		t := response.Terms.Sane()
		s.promise = HeldPromise{
			PromiseTerms: t,
			Of:           a.Number,
			Until:        sentAt + t.Hold - t.Hold/quota.Drift,
			Earliest:     end,
			Latest:       now + min(quota.Stretch(a.Left), quota.Forever/2),
		}
	} else if now >= s.promise.Until {
		s.promise = HeldPromise{}
	}
}

// standbyLeft is the amount that the node may still reserve in the current period.
func (p *Period) standbyLeft(now int64) int64 {
	s, part := &p.standby, p.piece.Load()
	if _, _, ok := s.promise.periodBounds(part.number); !ok || !s.usable(now) || now >= part.end.Load() {
		return 0
	}
	return max(s.promise.Ceiling-s.reserved, 0)
}

// standbyWaitTime is the time until the standby share can pay for a request and for those ahead of
// it. It is limit.Never if the share cannot.
func (p *Period) standbyWaitTime(now, cost, ahead int64) int64 {
	h, at := &p.standby.promise, max(now, p.standby.beginsAt)
	have := p.standbyLeft(at) + p.level(at)/micro
	if cost+ahead <= have {
		return at - now
	}
	if h.Next == 0 || cost > h.Next {
		return limit.Never
	}
	skipped := min((max(ahead-have, 0)+cost-1)/h.Next, h.Count) // The requests ahead use up this many periods.
	begin, _, ok := h.periodBounds(h.nextPeriod(now, p.piece.Load().number) + skipped*h.Seconds)
	if !ok || begin >= h.Until {
		return limit.Never
	}
	return max(begin, at) - now
}

// CanConfirmPromise reports whether the next report would confirm a stamp, which lets the current leader free the
// promise (rule 4 of periodStandby). It is also true if the node asks for no promise.
func (p *Period) CanConfirmPromise(now int64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	s := &p.standby
	return s.fileID == "" || (s.stamp != 0 && !s.hasBegun(now) && !s.promiseOnDisk)
}

// PostponeStandby lets the next report omit the period: the leader's last response about other limits, which
// arrived at receivedAt, then delays the use of the standby share. It returns false, and the period has to be
// reported, if the share is in use, its promise is on disk, or the period has ended.
func (p *Period) PostponeStandby(now, receivedAt int64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	s := &p.standby
	if s.hasBegun(now) || s.promiseOnDisk || now >= p.piece.Load().end.Load() {
		return false
	}
	s.beginsAt = max(s.beginsAt, receivedAt+quota.StandbyAfter)
	p.expected = max(p.expected, receivedAt)
	return true
}

// Hold sets the identifier of the node's standby file. From then on the node's reports ask for a
// promise.
func (p *Period) Hold(fileID string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.standby.fileID = fileID
}

// Restore initializes a new Period from the entry that the previous process left in the file.
func (p *Period) Restore(now int64, saved Draws) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.queue.activity.wakeLocked(now)
	p.outdated.Store(false)
	h, end := saved.Promise, now
	h.PromiseTerms = h.Sane()
	if h.Hold > 0 {
		_, end, _ = h.periodBounds(saved.Number)
	}
	p.begin(now, saved.Number, end)
	p.standby = periodStandby{promise: h, reserved: saved.Drawn, counted: saved.Counted, unsettled: saved.Unsettled, beginsAt: now, recorded: saved, promiseOnDisk: h.Hold > 0}
	p.elsewhere.Store(max(h.Limit-saved.Drawn, 0))
}

// Record returns the entry that the file should have now, and whether it differs from the last one
// written. The entry includes the next step if requests need one. Call Recorded once the entry is
// on the disk.
func (p *Period) Record(now int64) (next Draws, changed bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	s := &p.standby
	if p.leaving {
		return s.recorded, false
	}
	if !p.queue.activity.isIdle() {
		p.takeIdleShare(now)
	}
	if s.usable(now) {
		p.passBoundary(now)
		next = Draws{Number: p.piece.Load().number, Drawn: s.reserved + p.nextStep(now), Counted: s.counted, Promise: s.promise}
	} else if s.reserved > s.counted {
		next = Draws{Number: p.piece.Load().number, Drawn: s.reserved, Counted: s.counted}
	}
	// Unsettled has to cover the units in the bucket, which a crash would lose. Between steps it keeps
	// its value if possible, because each change costs a write.
	next.Unsettled = min(s.recorded.Unsettled, next.Drawn-next.Counted)
	if step := next.Drawn - s.reserved; step > 0 {
		next.Unsettled = min(s.unsettled+min(p.level(now)/micro+step, s.promise.Step), next.Drawn-next.Counted)
	} else if s.usable(now) && !p.queue.refunds.Load() {
		// With known prices the bucket can grow between steps too: a request that another window refuses gives its
		// units back. So Unsettled follows the bucket, and may stay one step above it.
		held := s.unsettled + p.level(now)/micro
		next.Unsettled = min(max(next.Unsettled, held), held+s.promise.Step, next.Drawn-next.Counted)
	}
	s.promiseOnDisk = s.promiseOnDisk || next.Promise.Hold > 0 // Even a write that fails may take effect.
	return next, next != s.recorded
}

// Recorded says that the entry that Record returned is on the disk. It adds the entry's step to the
// bucket, and serves waiting requests.
func (p *Period) Recorded(now int64, saved Draws) {
	p.mu.Lock()
	defer p.mu.Unlock()
	s, b := &p.standby, p.piece.Load().bucket
	s.recorded = saved
	s.promiseOnDisk = saved.Promise.Hold > 0
	// A request that takes an idle share may have begun another period during the write.
	if step := saved.Drawn - s.reserved; step > 0 && saved.Number == p.piece.Load().number {
		s.reserved = saved.Drawn
		p.transfers.begin()
		p.elsewhere.Add(-step)
		b.Reshape(now, limit.Share{Capacity: quota.MaxCapacity, Low: s.promise.Step / 2 * micro}, step*micro)
		p.transfers.end()
		p.queue.serve(now)
		s.takenAtLastStep, _ = b.Counts()
		b.ResetLowWater()
	}
}

// passBoundary begins a later period by the node's own clock, if the promise covers it.
func (p *Period) passBoundary(now int64) {
	h, part := &p.standby.promise, p.piece.Load()
	number := h.nextPeriod(now, part.number)
	if begin, end, ok := h.periodBounds(number); ok && now >= max(begin, part.end.Load()) && now < end {
		p.begin(now, number, end)
		p.answer, p.late = quota.PeriodAnswer{Usual: p.answer.Usual}, false
		p.elsewhere.Store(h.Limit)
	}
}

// nextStep is how much to reserve now: the shortfall of the waiting requests, plus the step that the
// leader has set. An idle node reserves nothing.
func (p *Period) nextStep(now int64) int64 {
	s, b := &p.standby, p.piece.Load().bucket
	waiting, _ := p.queue.backlog()
	taken, _ := b.Counts()
	balance := b.Balance(now)
	if balance >= waiting && (balance >= s.promise.Step/2*micro || taken == s.takenAtLastStep) {
		return 0
	}
	return min((waiting-balance)/micro+s.promise.Step, p.standbyLeft(now), quota.MaxCapacity/micro/2)
}
