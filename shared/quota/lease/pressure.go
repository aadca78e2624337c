package lease

import "apiproxy.internal/shared/quota"

// Pressure returns how much the cache has to save so that the period's quota lasts, by the leader's last
// response. It is 0 for other windows.
func (w *Window) Pressure() quota.Pressure {
	if w.period == nil {
		return 0
	}
	return quota.Pressure(w.period.piece.Load().pressure.Load())
}
