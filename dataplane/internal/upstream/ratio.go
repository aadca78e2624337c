package upstream

import "sync/atomic"

// Ratio remembers by how much an upstream's large responses inflate, so that one which will be far
// too large is passed on without being held. Safe for simultaneous use.
type Ratio struct {
	times atomic.Int32
	uses  atomic.Uint32
}

const (
	maxRatio    = 8  // bounds what a run of repetitive responses does to the others
	sampleEvery = 16 // one response in so many is judged by its own size
)

// observe follows a lower ratio at once and a higher one step by step: too high a guess leaves a
// result unstored, too low a one only holds a body in vain.
func (r *Ratio) observe(times int) {
	r.times.Store(min(int32(min(times, maxRatio)), r.times.Load()+1))
}

// mostPacked is the compressed size beyond which a body is expected to have over twice most bytes.
func (r *Ratio) mostPacked(most int) int {
	times := int(r.times.Load())
	if times <= 2 || r.uses.Add(1)%sampleEvery == 0 {
		return most
	}
	return max(2*most/times, min(most, largeBody))
}
