package lease

import "apiproxy.internal/shared/quota"

// Pressure is what the leader has last said about the present period. It is 0 for other windows.
func (w *Window) Pressure() quota.Pressure {
	if w.period == nil {
		return 0
	}
	return quota.Pressure(w.period.piece.Load().pressure.Load())
}
