package quota

// PacingState is what the pacing rule knew of a period at its last step. The next process continues from it. The zero
// value means that there was no step.
type PacingState struct {
	// Excess is how far the spending has been too fast, as a fraction of the quota that is left.
	Excess float64 `json:"excess,omitempty"`
	// Demand is the recent cost of the traffic without pacing, in thousandths of a unit per period.
	Demand float64 `json:"demand,omitempty"`
	// Left is the quota that was left, in thousandths of a unit.
	Left int64 `json:"left"`
	// TimeLeft and TrafficLeft are the fractions of the period and of its expected traffic that were left.
	TimeLeft    float64 `json:"time_left"`
	TrafficLeft float64 `json:"traffic_left"`
}
