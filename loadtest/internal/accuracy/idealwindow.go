package accuracy

import (
	"math"
	"time"

	"apiproxy.internal/shared/config"
)

// window is the short window of a plan, in ordinary requests.
type window struct {
	shape string
	limit float64
	per   time.Duration
}

// rate is in requests per second.
func (w window) rate() float64 { return w.limit / w.per.Seconds() }

// serve tells when an ideal window, without margin or delay and unused at first, admits each
// request; -1 = never. Requests are sorted by time and served in that order. One whose turn is
// more than wait ahead is refused and takes nothing.
func (w window) serve(requests []request, wait time.Duration) []int64 {
	var (
		turns    = make([]int64, len(requests))
		admitted []int64
		full     int64 // when a bucket is full again
		per      = int64(w.per)
		slots    = int(w.limit)
	)
	for i, r := range requests {
		turn := r.at
		switch oldest := len(admitted) - slots; {
		case slots == 0:
			turn = math.MaxInt64
		case w.shape == config.ShapeBucket:
			turn = max(turn, full-per+int64(float64(per)/w.limit))
		case oldest < 0:
		case w.shape == config.ShapeRolling:
			turn = max(turn, admitted[oldest]+per)
		default:
			turn = max(turn, (admitted[oldest]/per+1)*per)
		}
		if turn > r.at+int64(wait) {
			turns[i] = -1
			continue
		}
		turns[i], admitted = turn, append(admitted, turn)
		if w.shape == config.ShapeBucket {
			full = max(full, turn) + int64(float64(per)/w.limit)
		}
	}
	return turns
}

// share is a node's part of a fixed split. Only a bucket can use fractions of a request; of the
// other shapes the first nodes get the remainder.
func (w window) share(node, nodes int) window {
	if w.shape == config.ShapeBucket {
		w.limit /= float64(nodes)
	} else {
		w.limit = float64((int(w.limit) + nodes - 1 - node) / nodes)
	}
	return w
}

// served is how many requests that arrive at from or later the ideal window serves. Earlier ones
// use it too.
func (w window) served(requests []request, wait time.Duration, from int64) (n int) {
	for i, turn := range w.serve(requests, wait) {
		if turn >= 0 && requests[i].at >= from {
			n++
		}
	}
	return n
}

// servedSplit is served with a fixed share at each node.
func (w window) servedSplit(requests []request, wait time.Duration, from int64, nodes int) (n int) {
	byNode := make([][]request, nodes)
	for _, r := range requests {
		byNode[r.node] = append(byNode[r.node], r)
	}
	for node, own := range byNode {
		n += w.share(node, nodes).served(own, wait, from)
	}
	return n
}
