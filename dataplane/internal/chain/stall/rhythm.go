package stall

import "slices"

const (
	// minRises is how often a head must have risen before its rhythm is known, and maxRises how
	// many rises are remembered.
	minRises = 3
	maxRises = 128
	// Blocks are regular if their intervals are within this factor of the usual one, give or take jitter.
	// That allows for two missed slots in a row.
	spread = 3
	jitter = 2 * second
)

// rise is a step of the head. Responses only sample the chain, so its duration has bounds.
type rise struct {
	blocks         int64
	elapsed        int64 // It is the time between the first responses with the two heights.
	least, longest int64
}

// rhythm is how the latest blocks came.
type rhythm struct{ rises []rise }

func (r *rhythm) add(step rise) {
	if len(r.rises) == maxRises {
		r.rises = slices.Delete(r.rises, 0, 1)
	}
	r.rises = append(r.rises, step)
}

func (r *rhythm) dropLast() { r.rises = r.rises[:max(len(r.rises)-1, 0)] }

// blockTime is the mean interval of blocks, or 0 if too few were seen.
func (r *rhythm) blockTime() int64 {
	if len(r.rises) < minRises {
		return 0
	}
	var elapsed, blocks int64
	for _, step := range r.rises {
		elapsed += step.elapsed
		blocks += step.blocks
	}
	return max(elapsed/blocks, 1)
}

// usualInterval is the median interval of blocks, which long pauses do not raise.
func (r *rhythm) usualInterval() int64 {
	intervals := make([]int64, len(r.rises))
	for i, step := range r.rises {
		intervals[i] = step.elapsed / step.blocks
	}
	slices.Sort(intervals)
	return intervals[len(intervals)/2]
}

// isRegular reports whether no block came far later than usual, and few came far earlier.
func (r *rhythm) isRegular() bool {
	if len(r.rises) < minRises {
		return false
	}
	usual, early := r.usualInterval(), 0
	for _, step := range r.rises {
		if step.least/step.blocks > spread*usual+jitter {
			return false
		}
		if step.longest/step.blocks+jitter/2 < usual/spread {
			early++
		}
	}
	return early <= len(r.rises)/4
}
