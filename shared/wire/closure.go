package wire

import (
	"strings"
	"time"
)

// Closure says until when something is not used: an account at a provider, one of its windows,
// one of its keys, a node, a caller, or one of its tokens.
//
// Names begin with the kind: window/ACCOUNT/WINDOW, key/ACCOUNT/KEY/SECRET, where the last
// part changes with the secret, account/ACCOUNT, and node/ID. An operator's command on a key
// is key/ACCOUNT/KEY until the leader knows its secret, and secret/ID from then on.
// One on a caller closes callers/MARK for each of its marks, one on a token tokens/ID.
type Closure struct {
	Name string `json:"n"`
	// Generation numbers what leaders have decided on closures, over all names; it is zero
	// in what a node reports.
	Generation
	// LeftMS is for how long, in milliseconds from this message on: 0 = it is open again,
	// negative = until somebody opens it.
	LeftMS int64     `json:"left,omitempty"`
	Reason string    `json:"why,omitempty"`
	Author string    `json:"by,omitempty"`   // the operator who ordered it; empty = an answer of the provider
	Since  time.Time `json:"since,omitzero"` // orders the commands on one name
	// Secrets are the ids, separated by commas, of the disabled secrets that have this key's
	// name at present. The closure then only mirrors theirs, for /status.
	Secrets string `json:"secrets,omitempty"`
	// TrialMS is the time until the next trial, at least 1; 0 = there is none.
	// Trier is the incarnation that may send one now.
	TrialMS int64  `json:"trial,omitempty"`
	Trier   string `json:"trier,omitempty"`
	Message string `json:"says,omitempty"` // the provider's own words, without secrets
	// ErrorCode and ErrorType are the provider's names for a spent account, on which applications stop.
	ErrorCode string `json:"code,omitempty"`
	ErrorType string `json:"type,omitempty"`
	// Guessed says that the provider has not named the end, so that a trial may well open it sooner.
	Guessed bool `json:"guess,omitempty"`
	// Stated is the limit that the provider has stated for a window whose configured limit was
	// Configured, in thousandths of a unit. Only a LimitStatement has them.
	Stated     int64 `json:"stated,omitempty"`
	Configured int64 `json:"of,omitempty"`
	// StatedFor is the id of the secret for which the limit was stated. It is empty if that is unknown.
	StatedFor string `json:"for,omitempty"`
}

// ReasonRenamed is the Reason for opening a name whose closure has moved to another name.
const ReasonRenamed = "renamed"

// ClosureReport is what a node says of closures.
type ClosureReport struct {
	Generation           // of the newest decision that the node has heard
	New        []Closure `json:"new,omitempty"`    // that the leader may not know; also those that a trial has opened
	Claims     []string  `json:"claims,omitempty"` // names for which a request waits to be the trial
}

// StoredClosures are all that last, and those that were opened before their time, at
// ClosuresKey in ConfigBucket.
type StoredClosures struct {
	Head
	Generation                 // of the newest
	Closures   []StoredClosure `json:"closures"`
}

// StoredClosure is a Closure with its end in the place of the time that is left.
type StoredClosure struct {
	Closure
	Until   time.Time `json:"until,omitzero"`    // zero = until somebody opens it
	TrialAt time.Time `json:"trial_at,omitzero"` // in the place of TrialMS
}

// NodeClosure is the name of that of a node.
func NodeClosure(id string) string { return "node/" + id }

// LimitStatement is the name under which the provider's limit for a window is kept. It closes nothing,
// but is shared, stored and renamed as closures are. Its Reason says where the provider has stated it.
func LimitStatement(window string) string { return statementPrefix + window }

const statementPrefix = "stated/"

// StatedWindow is the window of a LimitStatement, and empty for all others.
func (c Closure) StatedWindow() string {
	if window, ok := strings.CutPrefix(c.Name, statementPrefix); ok {
		return window
	}
	return ""
}

// AccountClosure is the name under which an account is paused.
func AccountClosure(account string) string { return "account/" + account }

// KeyClosure is the name under which a key of an account is disabled.
func KeyClosure(account, key string) string { return "key/" + account + "/" + key }

// SecretClosure is the name under which a secret is disabled, whatever key has it.
func SecretClosure(id string) string { return "secret/" + id }

// CallerClosure is the name under which every caller with one of config.Caller.Marks is disabled.
func CallerClosure(mark string) string { return "callers/" + mark }

// TokenClosure is the name under which the token with a config.Token.ID is disabled.
func TokenClosure(id string) string { return "tokens/" + id }

// RejectionClosure is the name under which a provider has rejected one secret of a KeyClosure.
func RejectionClosure(key, fingerprint string) string { return key + "/" + fingerprint }

// IsCommand reports whether an operator, not a provider's response, is behind the closure.
func (c Closure) IsCommand() bool { return c.Author != "" }

// RejectedKey is the KeyClosure of a RejectionClosure, and empty for all others.
func (c Closure) RejectedKey() string {
	if c.IsCommand() || !strings.HasPrefix(c.Name, "key/") {
		return ""
	}
	return c.Name[:strings.LastIndexByte(c.Name, '/')]
}
