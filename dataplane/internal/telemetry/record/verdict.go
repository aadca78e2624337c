package record

// Verdict is what a limit has said of a request or of one of its attempts.
type Verdict struct {
	At        int64  // nanoseconds of the node's clock
	Limit     string // the name that it has in RateLimit-Policy
	Passed    bool
	Remaining int64 // requests, or units, that it had left
}
