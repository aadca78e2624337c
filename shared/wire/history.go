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

	ServedAt  int64 `json:"served_at,omitempty"`  // by the provider or from the cache
	SuccessAt int64 `json:"success_at,omitempty"` // by the provider
	// Keys are those in use that have a secret.
	Keys []KeyHistory `json:"keys,omitempty"`
}

// KeyHistory is how a provider has responded to the present secret of a key.
type KeyHistory struct {
	Name        string  `json:"name,omitempty"` // ACCOUNT/KEY; empty at a provider without a plan
	Fingerprint string  `json:"fp,omitempty"`   // Nodes can have different secrets under one name.
	AcceptedAt  int64   `json:"ok,omitempty"`
	RejectedAt  []int64 `json:"rej,omitempty"` // the last ones since then, at most MaxReportedTimes
}

// Unresolved are requests that were not served, after which the node has not served their provider
// or their caller. Another node may have, so it reports times and not a count.
type Unresolved struct {
	Provider string  `json:"p"`
	Caller   string  `json:"caller,omitempty"`
	Class    string  `json:"class"`
	Cause    string  `json:"cause"`
	Status   int     `json:"status,omitempty"`
	At       []int64 `json:"t"` // Unix microseconds of the last ones, at most MaxReportedTimes
}

// The bounds of what a node remembers.
const (
	HistorySpan           = 24 * time.Hour
	MaxReportedTimes      = 3
	MaxReportedUnresolved = 20 // of each provider
)
