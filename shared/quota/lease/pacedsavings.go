package lease

// Save counts the cost of a request that pacing has kept from the provider. The leader adds it to the spending to
// learn the demand. It does nothing unless the window is a period.
func (w *Window) Save(cost int64) {
	if w.period != nil {
		w.period.piece.Load().saved.Add(cost)
	}
}

// savedForReport returns quota.PeriodReport.Saved. The leader counts savings only from the first sum above 0,
// which the extra 1 provides before anything is saved. A leader of 0.14.0 also holds quota back while it hears a 0.
func (x *piece) savedForReport() int64 {
	saved := x.saved.Load()
	if saved == 0 && x.pressure.Load() == 0 {
		return 0
	}
	return saved + 1
}
