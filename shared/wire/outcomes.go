package wire

// Unserved are the requests that were not served for one cause. Package status has the words.
type Unserved struct {
	Class    string  `json:"class"` // A leader may not know the cause of a newer node.
	Cause    string  `json:"cause"`
	Provider string  `json:"p,omitempty"`      // only in CallerStats
	Status   int     `json:"status,omitempty"` // the most frequent one
	Rate     float64 `json:"rate"`             // per second
}

// CallerStats are the requests of one caller at one node, per second.
type CallerStats struct {
	Name     string    `json:"name"`
	Served   float64   `json:"ok,omitempty"`
	Refused  float64   `json:"ref,omitempty"`
	Rejected float64   `json:"rej,omitempty"`
	Failed   float64   `json:"failed,omitempty"`
	Main     *Unserved `json:"main,omitempty"` // the most frequent cause
}

// UnservedRequest is the latest request of one caller, provider and cause that was not served.
type UnservedRequest struct {
	At       int64  `json:"t"` // Unix milliseconds
	ID       string `json:"id"`
	Caller   string `json:"caller,omitempty"`
	Provider string `json:"p"`
	Class    string `json:"class"`
	Cause    string `json:"cause"`
	Status   int    `json:"status"`
}

// Outcomes is what a node adds to ProviderStats about the ends of requests. Its size does not
// grow with the number of callers.
type Outcomes struct {
	// Unrouted are the requests that reached no provider.
	Unrouted []Unserved `json:"unrouted,omitempty"`
	// Callers are at most MaxReportedCallers: first those that are mostly not served, then the busiest.
	Callers []CallerStats `json:"callers,omitempty"`
	// MoreCallers says that callers with requests were left out.
	MoreCallers bool `json:"more,omitempty"`
	// Latest are at most MaxReportedRequests, the newest first.
	Latest []UnservedRequest `json:"latest,omitempty"`
	// Unresolved are the newest MaxReportedUnresolved of each provider.
	Unresolved []Unresolved `json:"unresolved,omitempty"`
	// CallersServedAt has Unix microseconds, and CallerRequests the requests of all classes. Both are
	// of at most MaxReportedCallers: first those in Unresolved, then those that were served last.
	CallersServedAt map[string]int64  `json:"served_at,omitempty"`
	CallerRequests  map[string]Recent `json:"recent,omitempty"`
}

// The bounds of Outcomes.
const (
	MaxReportedCallers  = 50
	MaxReportedRequests = 10
)
