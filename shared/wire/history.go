package wire

import "time"

// History is what a node remembers of a provider's requests beyond the last seconds. All times in
// it are Unix microseconds, and 0 is never.
type History struct {
	// The requests of the last hour, by class.
	Served   int64 `json:"ok,omitempty"`
	Refused  int64 `json:"ref,omitempty"`
	Rejected int64 `json:"rej,omitempty"`
	Failed   int64 `json:"failed,omitempty"`

	Requests Recent `json:"recent,omitzero"` // of all classes

	ServedAt  int64 `json:"served_at,omitempty"`  // by the provider or from the cache
	SuccessAt int64 `json:"success_at,omitempty"` // by the provider
	// Keys are those in use that have a secret.
	Keys []KeyHistory `json:"keys,omitempty"`
}

// Recent is a number of requests in each of the two spans by which the status judges.
type Recent struct {
	Short int64 `json:"s,omitempty"` // in the last ShortSpan
	Long  int64 `json:"l,omitempty"` // in the last LongSpan
}

// Add adds another number in both spans.
func (r *Recent) Add(other Recent) {
	r.Short += other.Short
	r.Long += other.Long
}

// KeyHistory is how a provider has responded to the present secret of a key.
type KeyHistory struct {
	Name        string  `json:"name,omitempty"` // ACCOUNT/KEY; empty at a provider without a plan
	Fingerprint string  `json:"fp,omitempty"`   // Nodes can have different secrets under one name.
	AcceptedAt  int64   `json:"ok,omitempty"`
	RejectedAt  []int64 `json:"rej,omitempty"` // the last ones since then, at most MaxReportedTimes
}

// Unresolved are requests that were not served, or for which the provider failed. They are recent, or
// the node has served none since. Another node may have, so it also reports times.
type Unresolved struct {
	Provider string  `json:"p"`
	Caller   string  `json:"caller,omitempty"`
	Class    string  `json:"class"`
	Cause    string  `json:"cause"`
	Status   int     `json:"status,omitempty"`
	At       []int64 `json:"t"` // Unix microseconds of the last ones, at most MaxReportedTimes

	Count Recent `json:"n,omitzero"`
	// Window is the config.Window.Name of the window that refused them. Of a budget, it is set only
	// if they were refused until the reset.
	Window string `json:"w,omitempty"`
}

// The bounds of what a node remembers.
const (
	ShortSpan             = 20 * time.Second
	LongSpan              = 15 * time.Minute
	HistorySpan           = 24 * time.Hour
	MaxReportedTimes      = 3
	MaxReportedUnresolved = 20 // of each provider
)
