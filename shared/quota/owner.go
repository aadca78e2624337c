package quota

import "time"

// Owner describes a window of an account well enough to recognize it after a rename.
type Owner struct {
	// Lineage is an identifier that stays the same through renames and key rotations. It is
	// empty until one is assigned.
	Lineage string `json:"lineage,omitempty"`
	// Window is the latest name of the window in messages. It is empty if another account has
	// that name now.
	Window  string `json:"window"`
	Account string `json:"account"`
	// Period is true if the window resets at boundaries.
	Period bool `json:"period,omitempty"`
	// Length is in nanoseconds. It is 0 for a month.
	Length int64 `json:"length,omitempty"`
	Limit  int64 `json:"limit"`
	// Keys has hashes of the names of the variables and files that hold the account's keys.
	// Providers and Upstreams have hashes of the providers that use it, and of their addresses.
	Keys      []string `json:"keys"`
	Providers []string `json:"providers"`
	Upstreams []string `json:"upstreams"`
	// Secrets has hashes of the keys themselves, or of a budget's tokens. It is empty until a node has reported them.
	Secrets []string `json:"secrets,omitempty"`
}

// Ownership says which account the usage in a PeriodRecord counts for. All of it counts for the
// Owner, except for the Portions.
type Ownership struct {
	Owner    Owner     `json:"owner"`
	Portions []Portion `json:"portions,omitempty"`
}

// Portion is a fixed amount of usage that counts for an owner until the record's period ends, such as an
// account's usage before another account took its name.
type Portion struct {
	Owner Owner `json:"owner"`
	Used  int64 `json:"used"`
	// Source names usage from outside the record, so that it counts once. Empty means that
	// the record itself counted it, while its name was that owner's.
	Source string `json:"source,omitempty"`
}

// Import is a node's usage of a window from when it was standalone.
type Import struct {
	Portion
	End time.Time `json:"end"`
}
