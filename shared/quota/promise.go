package quota

// A standby share of a period is a promise that the leader stores before it makes it: "if you
// hear nothing from me for StandbyAfter, you may draw this much". docs/internals/limit-model.md has the argument.

// Promise bounds what a node may draw without a leader.
type Promise struct {
	Ceiling int64 `json:"ceiling,omitempty"` // for the sum of all its draws in this period
	Next    int64 `json:"next,omitempty"`    // the same for each coming period
	Hold    int64 `json:"hold,omitempty"`    // nanoseconds from the report that was answered
}

// PromiseEntry is what a PeriodRecord withholds for one node.
type PromiseEntry struct {
	Node   string `json:"node"`
	Holder string `json:"holder"` // see PromiseReport
	Promise
	Drawn int64 `json:"drawn,omitempty"` // is part of PeriodRecord.Reserved
}

// PromiseReport is what a node says about its standby share, in the period of its report.
type PromiseReport struct {
	// Holder names the file in which the node records its draws.
	Holder string `json:"i"`
	// Stamp is that of the newest answer; 0 while a later process could continue the promise.
	Stamp   int64   `json:"s,omitempty"`
	Promise Promise `json:"p,omitzero"`
	Drawn   int64   `json:"d,omitempty"`
	Counted int64   `json:"c,omitempty"` // the highest PromiseAnswer.Counted
}

// PromiseAnswer is the leader's part. Leaders of releases without standby shares send none.
type PromiseAnswer struct {
	// Stamp grows with each answer of a leader, and postpones standby. It is 0 while the leader
	// cannot reserve anything.
	Stamp   int64 `json:"s,omitempty"`
	Counted int64 `json:"c,omitempty"` // the part of the node's draws that PeriodAnswer.Total includes
	// Terms replace the node's; nil = it keeps those that it has, and they are not renewed.
	Terms  *PromiseTerms `json:"t,omitempty"`
	Recall bool          `json:"r,omitempty"` // requests wait for the node's confirmation
}

// PromiseTerms are a promise with what a node needs to use it on its own.
type PromiseTerms struct {
	Promise
	Step  int64 `json:"step,omitempty"` // the most to have in hand, unless waiting requests cost more
	Limit int64 `json:"limit,omitempty"`
	// Next is for Count periods of Seconds each. Their numbers are First, First+Seconds and so on.
	First   int64 `json:"first,omitempty"`
	Seconds int64 `json:"seconds,omitempty"`
	Count   int64 `json:"count,omitempty"`
}

const (
	maxHolder = 64
	// maxSpan, in seconds, is more than any period or hold, and keeps their products in range.
	maxSpan = 2 * 366 * 24 * 60 * 60
)

// Sane is the promise with everything in its range.
func (p Promise) Sane() Promise {
	return Promise{clamp(p.Ceiling, MaxTotal), clamp(p.Next, MaxTotal), clamp(p.Hold, maxSpan*Second)}
}

// Sane is the report with everything in its range.
func (r PromiseReport) Sane() PromiseReport {
	r.Holder, r.Promise = r.Holder[:min(len(r.Holder), maxHolder)], r.Promise.Sane()
	r.Drawn = clamp(r.Drawn, MaxTotal)
	r.Counted = clamp(r.Counted, r.Drawn)
	return r
}

// Sane are the terms with everything in its range.
func (t PromiseTerms) Sane() PromiseTerms {
	t.Promise, t.Step, t.Limit = t.Promise.Sane(), clamp(t.Step, MaxTotal), clamp(t.Limit, MaxTotal)
	t.First, t.Seconds = clamp(t.First, Forever), clamp(t.Seconds, maxSpan)
	t.Count = clamp(t.Count, maxSpan/max(t.Seconds, 1))
	if t.Seconds == 0 {
		t.Count = 0
	}
	return t
}
