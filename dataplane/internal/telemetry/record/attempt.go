package record

import "apiproxy.internal/dataplane/internal/outcome"

// Attempt is one attempt to reach a provider, until the head of the answer was there, and
// its body if that is small.
type Attempt struct {
	Begin, End int64  // nanoseconds of the node's clock
	Server     string // the provider; with an account that has an upstream of its own, also that
	Address    string // of Server, as host:port
	Reason     string // why it went to Server; empty if there is no other
	Account    string // empty = the provider has no plan
	Key        string // of the account, by name
	Status     int    // of the answer; 0 = none came
	Meaning    string // of a response whose status does not tell it; see explain.Try
	Outcome    outcome.AttemptOutcome
	Hedge      bool // it ran beside the attempt before it
	NotInPlan  bool // The account's plan could not serve it.
}
