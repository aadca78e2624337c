package status

// Counts are numbers of requests, in the classes of Outcomes.
type Counts struct {
	Served   int64 `json:"served"`
	Refused  int64 `json:"refused"`
	Rejected int64 `json:"rejected"`
	Failed   int64 `json:"failed"`
}

// Unserved is the number of requests that were not served.
func (c Counts) Unserved() int64 { return c.Refused + c.Rejected + c.Failed }

// Total is the number of all requests.
func (c Counts) Total() int64 { return c.Served + c.Unserved() }
