package wire

// Paid counts the charged requests of the last day that the cache could not serve for one reason.
type Paid struct {
	Reason   string `json:"why"`
	Header   string `json:"header,omitempty"` // the name, never the value
	Requests int64  `json:"n"`
	Units    int64  `json:"u"` // thousandths
}
