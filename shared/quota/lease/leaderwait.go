package lease

import "apiproxy.internal/shared/quota"

// A queued request waits either because the limit is used up, or because the free units are at the
// leader. This file tells the two apart.

// AwaitsLeader reports whether a request that has just entered the window's queue waits for a
// message from the leader. It does not if, by the node's last figures, the whole window is used up.
func (w *Window) AwaitsLeader(now int64, a *Ask) bool {
	if !a.isQueued() {
		return false
	}
	ahead := max(a.queue.ahead(a.arrived)-a.cost, 0)
	if p := w.period; p != nil {
		p.mu.Lock()
		defer p.mu.Unlock()
		return !p.alone && p.turn(now, a.Cost(), ahead/micro) == 0
	}
	l := w.current().lease
	if l == nil {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.last.Pace == 0 && !a.patient { // The node has no figures for the whole window.
		return true
	}
	return l.waitTime(now, a.cost, min(ahead, quota.MaxCapacity), l.last.Rivals) == 0
}

// isQueued is false if the request has been served, or waits only for its caller's pace.
func (a *Ask) isQueued() bool {
	a.queue.mu.Lock()
	defer a.queue.mu.Unlock()
	return a.place != nil && !a.held
}
