package quota

import "time"

// Pressure says how hard a paced window has to save quota by serving older cached responses, from 0 to
// FullPressure.
type Pressure int64

// FullPressure asks for the oldest data that the operator allows.
const FullPressure Pressure = 1000

// Age is the age up to which stored responses are served. It grows slowly at first, because the
// first minutes save the most.
func (p Pressure) Age(maxAge time.Duration) time.Duration {
	part := float64(min(max(p, 0), FullPressure)) / float64(FullPressure)
	return time.Duration(part * part * float64(maxAge))
}
