package lease

import (
	"apiproxy.internal/dataplane/internal/limit"
	"apiproxy.internal/shared/quota"
)

// Without a leader a node draws its standby share of a period in steps. Each step is on its disk
// before it is in the piece, so no later process draws the same units again.

// Draws is what a node's file has of one window. The zero value needs no entry.
type Draws struct {
	Number  int64 `json:"period"`
	Drawn   int64 `json:"drawn,omitempty"`
	Counted int64 `json:"counted,omitempty"` // see quota.PromiseAnswer
	// Promise is there only during standby. At other times a crash leaves nothing to continue,
	// which lets the leader free the promise of a node whose death it proves in time.
	Promise HeldPromise `json:"promise,omitzero"`
}

// HeldPromise is a promise with its times on the node's clock.
type HeldPromise struct {
	quota.PromiseTerms
	Of    int64 `json:"of"` // the period in which it was made
	Until int64 `json:"until"`
	// That period ends between these two.
	Earliest int64 `json:"earliest"`
	Latest   int64 `json:"latest"`
}

// Shifted is the promise on a clock that shows by more.
func (h HeldPromise) Shifted(by int64) HeldPromise {
	if h != (HeldPromise{}) {
		h.Until, h.Earliest, h.Latest = h.Until+by, h.Earliest+by, h.Latest+by
	}
	return h
}

// span is when a period has surely begun, and until when it surely lasts; false if the promise
// is not for it.
func (h *HeldPromise) span(number int64) (begin, end int64, ok bool) {
	if number == h.Of {
		return 0, h.Earliest, true
	}
	if h.Count == 0 || number < h.First || (number-h.First)%h.Seconds != 0 {
		return 0, 0, false
	}
	n, length := (number-h.First)/h.Seconds, h.Seconds*quota.Second
	return h.Latest + n*quota.Stretch(length), h.Earliest + (n+1)*(length-length/quota.Drift), n < h.Count
}

// after is the first period after a given one that the promise may be for, and has not passed.
func (h *HeldPromise) after(now, number int64) int64 {
	n := max(now-h.Latest, 0) / quota.Stretch(max(h.Seconds, 1)*quota.Second)
	if next := h.First + n*h.Seconds; next > number {
		return next
	}
	return number + h.Seconds
}

// draws is a node's standby share of a period.
type draws struct {
	holder         string // empty = the node takes no promises
	promise        HeldPromise
	drawn, counted int64
	stamp          int64 // of the newest answer of the leader that it obeys
	from           int64 // standby begins
	confirm        bool  // the leader waits for the stamp
	taken          int64 // from the piece when the last step was drawn
	recorded       Draws
	continuable    bool // the file may have a promise
}

func (d *draws) standby(now int64) bool { return d.promise.Hold > 0 && now >= d.from }

func (d *draws) active(now int64) bool { return d.standby(now) && now < d.promise.Until }

// roll goes on to a later period.
func (d *draws) roll() {
	d.promise.Ceiling, d.drawn, d.counted, d.taken = d.promise.Next, 0, 0, 0
}

func (d *draws) report(now int64) *quota.PromiseReport {
	if d.holder == "" {
		return nil
	}
	r := &quota.PromiseReport{Holder: d.holder, Drawn: d.drawn, Counted: d.counted}
	d.confirm = false
	if !d.standby(now) && !d.continuable {
		r.Stamp = d.stamp
	}
	if r.Stamp != 0 || now < d.promise.Until {
		r.Promise = d.promise.Promise
	}
	return r
}

// applyPromise takes in the standby part of an answer about the piece's period.
func (p *Period) applyPromise(now, nonce, end int64, a quota.PeriodAnswer) {
	d, x := &p.draws, a.Standby
	if x == nil {
		if d.stamp == 0 { // a leader of an earlier release, which counts draws only as a debt
			if d.drawn > d.counted {
				p.piece.Load().bucket.Owe(now, (d.drawn-d.counted)*micro)
			}
			d.promise, d.counted = HeldPromise{}, d.drawn
		}
		return
	}
	d.counted = max(d.counted, min(x.Counted, quota.MaxTotal))
	d.drawn = max(d.drawn, d.counted)
	if x.Stamp <= d.stamp {
		return
	}
	d.confirm = d.confirm || x.Recall || d.stamp == 0
	d.stamp, d.from = x.Stamp, now+quota.StandbyAfter
	if x.Terms != nil {
		t := x.Terms.Sane()
		d.promise = HeldPromise{t, a.Number, nonce + t.Hold - t.Hold/quota.Drift, end, now + min(quota.Stretch(a.Left), quota.Forever/2)}
	} else if now >= d.promise.Until {
		d.promise = HeldPromise{}
	}
}

// drawable is what the node may still draw of the piece's period at now.
func (p *Period) drawable(now int64) int64 {
	d, x := &p.draws, p.piece.Load()
	if _, _, ok := d.promise.span(x.number); !ok || !d.active(now) || now >= x.end.Load() {
		return 0
	}
	return max(d.promise.Ceiling-d.drawn, 0)
}

// standbyTurn is the time until standby can pay for a request and those ahead of it; limit.Never
// if it cannot.
func (p *Period) standbyTurn(now, cost, ahead int64) int64 {
	h, at := &p.draws.promise, max(now, p.draws.from)
	have := p.drawable(at) + p.level(at)/micro
	if cost+ahead <= have {
		return at - now
	}
	if h.Next == 0 || cost > h.Next {
		return limit.Never
	}
	skipped := min((max(ahead-have, 0)+cost-1)/h.Next, h.Count) // periods that go to those ahead
	begin, _, ok := h.span(h.after(now, p.piece.Load().number) + skipped*h.Seconds)
	if !ok || begin >= h.Until {
		return limit.Never
	}
	return max(begin, at) - now
}

// Hold says under which name the node records draws. From then on it takes promises.
func (p *Period) Hold(holder string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.draws.holder = holder
}

// Restore gives a new part what the file has.
func (p *Period) Restore(now int64, saved Draws) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.queue.activity.wakeLocked(now)
	p.outdated.Store(false)
	h, end := saved.Promise, now
	h.PromiseTerms = h.Sane()
	if h.Hold > 0 {
		_, end, _ = h.span(saved.Number)
	}
	p.begin(now, saved.Number, end)
	p.draws = draws{promise: h, drawn: saved.Drawn, counted: saved.Counted, from: now, recorded: saved, continuable: h.Hold > 0}
	p.elsewhere.Store(max(h.Limit-saved.Drawn, 0))
}

// Record is what the file should have now, with the next step if one is needed, and whether it
// has something else. Recorded follows once the file was written.
func (p *Period) Record(now int64) (next Draws, changed bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	d := &p.draws
	if p.leaving {
		return d.recorded, false
	}
	if d.active(now) {
		p.passBoundary(now)
		next = Draws{p.piece.Load().number, d.drawn + p.step(now), d.counted, d.promise}
	} else if d.drawn > d.counted {
		next = Draws{Number: p.piece.Load().number, Drawn: d.drawn, Counted: d.counted}
	}
	d.continuable = d.continuable || next.Promise.Hold > 0 // a write that fails may have taken effect
	return next, next != d.recorded
}

// Recorded says that the file has what Record returned, and hands out its step.
func (p *Period) Recorded(now int64, saved Draws) {
	p.mu.Lock()
	defer p.mu.Unlock()
	d, b := &p.draws, p.piece.Load().bucket
	d.recorded, d.continuable = saved, saved.Promise.Hold > 0
	if step := saved.Drawn - d.drawn; step > 0 {
		d.drawn = saved.Drawn
		p.elsewhere.Add(-step)
		b.Reshape(now, limit.Share{Capacity: quota.MaxCapacity, Low: d.promise.Step / 2 * micro}, step*micro)
		p.queue.serve(now)
		d.taken, _ = b.Counts()
		b.ResetLowWater()
	}
}

// passBoundary begins a coming period by the node's own clock.
func (p *Period) passBoundary(now int64) {
	h, x := &p.draws.promise, p.piece.Load()
	number := h.after(now, x.number)
	if begin, end, ok := h.span(number); ok && now >= max(begin, x.end.Load()) && now < end {
		p.begin(now, number, end)
		p.answer, p.late = quota.PeriodAnswer{Usual: p.answer.Usual}, false
		p.elsewhere.Store(h.Limit)
	}
}

// step is how much to draw now. An idle node draws nothing.
func (p *Period) step(now int64) int64 {
	d, b := &p.draws, p.piece.Load().bucket
	waiting, _ := p.queue.backlog()
	taken, _ := b.Counts()
	balance := b.Balance(now)
	if balance >= waiting && (balance >= d.promise.Step/2*micro || taken == d.taken) {
		return 0
	}
	return min((waiting-balance)/micro+d.promise.Step, p.drawable(now), quota.MaxCapacity/micro/2)
}
