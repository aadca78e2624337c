package quota

import "time"

// Owner describes a window of an account well enough to recognize it after a rename.
type Owner struct {
	// Lineage stays the same through renames and key rotations; empty = not assigned.
	Lineage string `json:"lineage,omitempty"`
	Window  string `json:"window"` // its latest name on the wire; empty = another account has that name now
	Account string `json:"account"`
	Period  bool   `json:"period,omitempty"` // it resets at boundaries
	Length  int64  `json:"length,omitempty"` // in nanoseconds; 0 = a month
	Limit   int64  `json:"limit"`
	// Hashes of the variables and files that hold its keys, and of who uses it where.
	Keys      []string `json:"keys"`
	Providers []string `json:"providers"`
	Upstreams []string `json:"upstreams"`
}

// Ownership says whose usage a PeriodRecord counts: the Owner's, except for the Portions.
type Ownership struct {
	Owner    Owner     `json:"owner"`
	Portions []Portion `json:"portions,omitempty"`
}

// Portion is a fixed amount that counts for an owner until the record's period ends.
type Portion struct {
	Owner Owner `json:"owner"`
	Used  int64 `json:"used"`
	// Source names usage from outside the record, so that it counts once. Empty means that
	// the record itself counted it, while its name was that owner's.
	Source string `json:"source,omitempty"`
}

// Import is what a node used of a window while it was standalone.
type Import struct {
	Portion
	End time.Time `json:"end"`
}
