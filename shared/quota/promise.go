package quota

// Nodes must keep serving a period, such as a monthly quota, while the leader is unavailable. So each
// node has a standby share. The leader stores and then sends a lease on it, a "promise": "if you get no
// response from me for StandbyAfter, you may spend this much". The node reserves ("draws") units from it
// in a file on its own disk before it spends them. docs/internals/limit-model.md explains why the limit
// holds.
//
// Amounts are in thousandths of a unit.

// LongHold is how long shares of rate limits and of short periods last without a leader, if
// cluster.lost_after is set.
const LongHold = 24 * 60 * 60 * Second

// Promise bounds the units that a node may reserve for itself while it has no leader.
type Promise struct {
	// Ceiling bounds the node's reservations in the current period, including past ones.
	Ceiling int64 `json:"ceiling,omitempty"`
	// Next is the ceiling for each later period.
	Next int64 `json:"next,omitempty"`
	// Hold is how long the promise is valid, in nanoseconds from when the node sent the report
	// that the leader responded to.
	Hold int64 `json:"hold,omitempty"`
}

// PromiseEntry is one node's promise in the stored PeriodRecord. No other node gets these units.
type PromiseEntry struct {
	Node string `json:"node"`
	// Holder identifies the node's file. See PromiseReport.
	Holder string `json:"holder"`
	Promise
	// Drawn is the node's reservations from the promise, as far as PeriodRecord.Reserved includes them.
	// Ceiling less Drawn is still withheld.
	Drawn int64 `json:"drawn,omitempty"`
	// Released is the rest of the promise when the node was given up as lost. The node may have spent it,
	// but it is not withheld.
	Released int64 `json:"released,omitempty"`
}

// PromiseReport is the state of a node's standby share, in the period of its report.
type PromiseReport struct {
	// Holder identifies the file in which the node records its reservations. It stays the same across
	// restarts, and changes if the file is lost.
	Holder string `json:"i"`
	// Stamp repeats the newest PromiseAnswer.Stamp, which confirms that response. It is 0 while
	// the node uses its share, or its file may hold a promise that a later process could use.
	Stamp int64 `json:"s,omitempty"`
	// Promise is the promise that the node holds.
	Promise Promise `json:"p,omitzero"`
	// Drawn is the sum that the node has reserved from its promises in this period.
	Drawn int64 `json:"d,omitempty"`
	// Counted is the highest PromiseAnswer.Counted that the node has received. It is at most Drawn.
	Counted int64 `json:"c,omitempty"`
	// Unsettled is the part of Drawn that crashed processes of the node may not have spent.
	Unsettled int64 `json:"u,omitempty"`
}

// PromiseAnswer is the leader's response to a PromiseReport.
type PromiseAnswer struct {
	// Stamp is a number that grows with each response of a leader. A new stamp keeps the node
	// from using its share for another StandbyAfter. It is 0 while the leader cannot reserve
	// anything, so that the node falls back on its share.
	Stamp int64 `json:"s,omitempty"`
	// Counted is the part of PromiseReport.Drawn that PeriodAnswer.Total includes.
	Counted int64 `json:"c,omitempty"`
	// Terms replace the node's promise. If they are nil, the node keeps its promise, which is
	// not renewed.
	Terms *PromiseTerms `json:"t,omitempty"`
	// Recall asks the node to confirm this response at once, because the leader wants promised
	// units back.
	Recall bool `json:"r,omitempty"`
}

// PromiseTerms are a promise and the details that a node needs to use it without a leader.
type PromiseTerms struct {
	Promise
	// Step is how much the node reserves at a time, beyond the cost of its waiting requests.
	Step int64 `json:"step,omitempty"`
	// Limit is the limit of the whole window.
	Limit int64 `json:"limit,omitempty"`
	// Next applies to Count periods that last Seconds each. Their numbers are First, First+Seconds
	// and so on.
	First   int64 `json:"first,omitempty"`
	Seconds int64 `json:"seconds,omitempty"`
	Count   int64 `json:"count,omitempty"`
	// MaxMargin, in nanoseconds, bounds how much clock drift narrows those periods at each end. It
	// is 0 if there is no bound.
	MaxMargin int64 `json:"margin,omitempty"`
}

const (
	maxFileID = 64
	// maxSpan, in seconds, is more than any period or hold, and keeps their products in range.
	maxSpan = 2 * 366 * 24 * 60 * 60
)

// Sane returns a copy with every field in its range.
func (p Promise) Sane() Promise {
	return Promise{clamp(p.Ceiling, MaxTotal), clamp(p.Next, MaxTotal), clamp(p.Hold, maxSpan*Second)}
}

// Sane returns a copy with every field in its range.
func (r PromiseReport) Sane() PromiseReport {
	r.Holder, r.Promise = r.Holder[:min(len(r.Holder), maxFileID)], r.Promise.Sane()
	r.Drawn = clamp(r.Drawn, MaxTotal)
	r.Counted = clamp(r.Counted, r.Drawn)
	r.Unsettled = clamp(r.Unsettled, r.Drawn)
	return r
}

// Sane returns a copy with every field in its range.
func (t PromiseTerms) Sane() PromiseTerms {
	t.Promise, t.Step, t.Limit = t.Promise.Sane(), clamp(t.Step, MaxTotal), clamp(t.Limit, MaxTotal)
	t.First, t.Seconds = clamp(t.First, Forever), clamp(t.Seconds, maxSpan)
	t.Count = clamp(t.Count, maxSpan/max(t.Seconds, 1))
	t.MaxMargin = clamp(t.MaxMargin, maxSpan*Second)
	if t.Seconds == 0 {
		t.Count = 0
	}
	return t
}

// IdleBudget is the part of a budget's window that no node holds. A node that loses its leader while it
// has no share takes 1/(2N) of that, its idle share. The leader withholds nothing for it;
// docs/internals/limit-model.md has the bound. At most one field is set, and the zero value gives
// nothing.
type IdleBudget struct {
	Period IdlePeriod `json:"p,omitzero"`
	Rate   IdleRate   `json:"r,omitzero"`
}

// IdleShare is one node's idle share of an amount, rounded down to a multiple of unit. Only half of the amount is
// divided; the other half is a margin for spending that the node has not heard of.
func IdleShare(amount, nodes, unit int64) int64 { return amount / (2 * max(nodes, 1)) / unit * unit }

// IdlePeriod is the IdleBudget of a period.
type IdlePeriod struct {
	// Terms have the amounts for all nodes together. Their Ceiling is the units neither used nor
	// promised.
	Terms PromiseTerms `json:"t"`
	// Number identifies the period. It ends at End, in nanoseconds since 1970 on the leader's clock.
	Number int64 `json:"p"`
	End    int64 `json:"e"`
}

// At returns the figures for a time on the leader's clock, provided that nothing is used until then.
// Both sides compute them, so the leader need not announce each boundary.
func (p IdlePeriod) At(timeOfDay int64) IdlePeriod {
	if timeOfDay < p.End {
		return p
	}
	if p.Terms.Count == 0 {
		return IdlePeriod{}
	}
	length := p.Terms.Seconds * Second
	boundaries := (timeOfDay-p.End)/length + 1
	p.End += boundaries * length
	p.Terms.First += boundaries * p.Terms.Seconds
	p.Number = p.Terms.First - p.Terms.Seconds
	p.Terms.Ceiling = p.Terms.Next
	return p
}

// IdleRate is the IdleBudget of a bucket or a sliding window. Its amounts are those of a Part.
type IdleRate struct {
	Rate     int64 `json:"r,omitempty"`
	Capacity int64 `json:"c,omitempty"`
	// Tokens is the part of Capacity that is free.
	Tokens int64 `json:"t,omitempty"`
	// Window is Params.Window.
	Window int64 `json:"w,omitempty"`
	// Hold is as in Promise.
	Hold int64 `json:"h,omitempty"`
}

// Sane returns a copy with every field in its range.
func (b IdleBudget) Sane() IdleBudget {
	p, r := &b.Period, &b.Rate
	p.Terms = p.Terms.Sane()
	p.Number = clamp(p.Number, Forever)
	p.End = max(p.End, 0)
	r.Rate = clamp(r.Rate, MaxRate)
	r.Capacity = clamp(r.Capacity, MaxCapacity)
	r.Tokens = clamp(r.Tokens, r.Capacity)
	r.Window = clamp(r.Window, maxWindow)
	r.Hold = clamp(r.Hold, maxSpan*Second)
	return b
}

// IdleBudgets is the part of a response that keeps a node's copy of all IdleBudget values up to
// date. A leader numbers their changes with versions, and the node reports the newest that it has.
type IdleBudgets struct {
	// TimeOfDay is the leader's clock when it responded, in nanoseconds since 1970.
	TimeOfDay int64 `json:"t"`
	// Changed has the windows whose last change is after the version that the node has reported, up
	// to Version. Version is never 0.
	Changed map[string]IdleBudget `json:"c,omitempty"`
	Version uint64                `json:"v"`
}
