package standby

import "apiproxy.internal/shared/quota"

// The share of a node that vanishes stays withheld until the period ends, and its successor gets a share too. So
// without a bound, a fleet of short-lived nodes would withhold most of a month. This file keeps the shares of all
// nodes, live or not, within Window.Bound.

// allowance is what that many live nodes may be promised together, if other shares withhold taken units already.
//
// For the whole cluster it is five sixths of the bound at first, and shrinks with the square of the room that is left.
// A fixed fraction of the room would be gone after a few nodes have vanished. The nodes that do not use a budget keep
// their equal parts for idle shares. Each node gets one usual request however much is taken, so that a restart of the
// leader does not stop it.
func (w *Window) allowance(taken int64, nodes int) int64 {
	if w.Bound == 0 {
		return quota.MaxTotal
	}
	room := max(w.Bound-taken, 0)
	shrunk := int64(float64(room-room/6) * (float64(room) / float64(w.Bound)))
	these, all := int64(max(nodes, 1)), int64(max(nodes, w.Nodes, 1))
	return max(shrunk-shrunk/all*(all-these), min(these*w.Usual, w.Bound))
}

// IdleOffer is the most that nodes may be told is left of a budget, in the current and in each later period. Each of N
// nodes takes 1/(2N) of that as its idle share (idle.go), which is its equal part of the allowance.
func (s *Shares) IdleOffer(w *Window) (current, next int64) {
	if w.Bound == 0 {
		return quota.MaxTotal, quota.MaxTotal
	}
	t := s.totals.Plus(w.OtherNames)
	return 2 * w.allowance(t.Silent, w.Nodes), 2 * w.allowance(t.SilentNext, w.Nodes)
}

// FitIdleShare returns how much of a silent node's idle share may be withheld. While a budget is idle, nothing is
// withheld and the offer stays as it is, so many nodes can vanish with a share of the same offer. Those shares together
// get only what the nodes of one moment can take.
func (s *Shares) FitIdleShare(w *Window, share int64) int64 {
	taken := s.totals.Silent + w.OtherNames.Silent
	if share <= min(w.allowance(taken, w.Nodes), w.Bound-taken) {
		return share
	}
	return min(share, w.allowance(0, w.Nodes)-taken)
}
