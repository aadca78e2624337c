package wire

// Pacing is what pacing has done at a node in the last 15 to 30 minutes.
type Pacing struct {
	Age int64 `json:"age,omitempty"` // of the oldest paced response, in nanoseconds
	// Paid is the cost of all requests, in thousandths. The others are parts that pacing cannot reach.
	Paid           int64 `json:"paid,omitempty"`
	NoCache        int64 `json:"no_cache,omitempty"`
	MustRevalidate int64 `json:"must_revalidate,omitempty"`
	Uncached       int64 `json:"uncached,omitempty"`
}

// Add includes another node or span.
func (p *Pacing) Add(other Pacing) {
	p.Age = max(p.Age, other.Age)
	p.Paid += other.Paid
	p.NoCache += other.NoCache
	p.MustRevalidate += other.MustRevalidate
	p.Uncached += other.Uncached
}
