package quota

import "time"

// These messages let callers compete for a period of up to a minute. The rule is in priority.go of package period.
// Amounts are thousandths of a unit.

// Caller identifies a caller's counts at a node. After a reload has changed its rank, a node has counts for both ranks.
type Caller struct {
	Name string `json:"c"`
	Rank int    `json:"k,omitempty"` // see Flow
}

// CallerUse is one caller's use of the window at one node.
type CallerUse struct {
	Caller
	// Asks says that one of the caller's requests waits, or that its counts have just changed.
	Asks bool `json:"w,omitempty"`
	// Now is about the period of the report, and Last about the one before.
	Now  Tally `json:"n,omitzero"`
	Last Tally `json:"l,omitzero"`
}

// Tally is the cost of a caller's requests in one period: of all that arrived or waited, and of those that were served.
type Tally struct {
	Asked int64 `json:"a,omitempty"`
	Used  int64 `json:"u,omitempty"`
}

// Sane is the tally with everything in its range.
func (t Tally) Sane() Tally { return Tally{clamp(t.Asked, MaxTotal), clamp(t.Used, MaxTotal)} }

// Replace returns a sum after one of its parts has changed.
func (t Tally) Replace(was, is Tally) Tally {
	return Tally{t.Asked - was.Asked + is.Asked, t.Used - was.Used + is.Used}
}

// StoredCallers is what a stopping leader knows of the callers and no running node can tell the next one.
type StoredCallers struct {
	// UsedUp and Underused say whether the last period had next to nothing left, or much.
	UsedUp    bool           `json:"used_up,omitempty"`
	Underused bool           `json:"underused,omitempty"`
	All       []StoredCaller `json:"all"`
}

// StoredCaller has a caller's counts at the nodes that have stopped, and its history.
type StoredCaller struct {
	CallerUse
	// AskedEarlier is what it asked for in the period before the last.
	AskedEarlier int64 `json:"earlier,omitempty"`
	// Persisted is the number of periods in a row that were used up, and at whose end it still asked.
	Persisted int       `json:"persisted,omitempty"`
	AskedAt   time.Time `json:"asked_at"`
}

// Competition tells a node which of its callers have to leave units to others.
type Competition struct {
	Remainder
	// Ceilings has the callers that could exceed their part with the node's stock or their waiting requests.
	Ceilings []CallerCeiling `json:"c,omitempty"`
	// Greedy has, in the period's last second, the callers that have asked for more than their fair part. Their
	// requests do not wait for the reset without a deadline.
	Greedy []Caller `json:"g,omitempty"`
}

// ListsCallers reports whether any caller has a ceiling or is greedy. c may be nil.
func (c *Competition) ListsCallers() bool { return c != nil && len(c.Ceilings)+len(c.Greedy) > 0 }

// Remainder is what is left of a period in the whole cluster.
type Remainder struct {
	// Free is neither spent nor granted to a waiting request.
	Free int64 `json:"f,omitempty"`
	// Even is what an even use of the period would leave now. No more is kept from any caller.
	Even int64 `json:"e,omitempty"`
}

// CallerCeiling bounds a caller's Tally.Used at one node: it may reach Granted, and beyond that it has to leave Kept.
type CallerCeiling struct {
	Caller
	// Granted is the reported Tally.Used, plus the cost of the waiting requests that have got their units.
	Granted int64 `json:"g,omitempty"`
	Kept
}

// Kept is the units that a caller has to leave free.
type Kept struct {
	// Expected is what the callers before it are still expected to need.
	Expected int64 `json:"x,omitempty"`
	// Spread is kept in addition. Like Remainder.Even, it falls evenly to 0 by the end of the period.
	Spread int64 `json:"s,omitempty"`
}

// Delay returns the fraction of the period's remaining time that has to pass before a caller may take wanted units:
// 0 if it may now, and 1 if it needs the reset. Requests of other callers can only add to that. usual is the
// cost of a usual request, and kept units are rounded down to whole requests.
func (r Remainder) Delay(k Kept, wanted, usual int64) float64 {
	even, expected, spread := clamp(r.Even, MaxTotal), clamp(k.Expected, MaxTotal), clamp(k.Spread, MaxTotal)
	left := clamp(r.Free, MaxTotal) - wanted
	mostKept := (max(left, 0)/usual+1)*usual - 1
	switch {
	case min(even, expected+spread) <= mostKept:
		return 0
	case left < 0:
		return 1
	case expected > mostKept:
		return 1 - float64(mostKept)/float64(even)
	}
	return 1 - max(float64(mostKept)/float64(even), float64(mostKept-expected)/float64(spread))
}
