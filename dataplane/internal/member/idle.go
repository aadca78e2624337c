package member

import (
	"sync/atomic"

	"apiproxy.internal/shared/quota"
)

// idleAfter is the time without requests in the cluster after which a node reports every
// quota.IdleTick.
const idleAfter = 5 * quota.Second

// The states of activity.
const (
	touched int32 = iota // a request has begun since the last heartbeat
	quiet
	idle
)

type activity struct {
	state atomic.Int32
	busy  func() bool // see Options
	since int64       // the last heartbeat with requests
	woken int64       // the last Wake, of this node or another
}

// Touch says that a request begins. Safe for simultaneous use.
func (m *Member) Touch() {
	if s := &m.activity.state; s.Load() != touched && s.Swap(touched) == idle {
		m.Urge()
	}
}

// heartbeat is the time from the one at now until the next.
func (a *activity) heartbeat(now int64) int64 {
	if a.busy == nil || a.state.CompareAndSwap(touched, quiet) || a.busy() {
		a.since = now
	}
	if now-max(a.since, a.woken) >= idleAfter && (a.state.CompareAndSwap(quiet, idle) || a.state.Load() == idle) {
		return quota.IdleTick
	}
	return quota.Tick
}

// wakes reports whether the report at now keeps the other nodes at the full rate of reports: they
// return tokens only as fast as they report.
func (a *activity) wakes(now int64) bool {
	if a.busy == nil || a.state.Load() != touched || now-a.woken < idleAfter/2 {
		return false
	}
	a.woken = now
	return true
}

// wake takes in another node's Wake.
func (m *Member) wake(now int64) {
	m.activity.woken = now
	if m.activity.state.CompareAndSwap(idle, quiet) {
		m.tickAt = now
		m.Urge()
	}
}
