package lease

// demotionStep is added to the arrival time of a demoted request. It is longer than any wait, so the request sorts
// behind all of its rank, and shorter than rankStep, so it stays ahead of lower ranks.
const demotionStep = rankStep / 2

// Demote moves a waiting request behind all others of its rank, or back to its place.
func (a *Ask) Demote(isDemoted bool) {
	q := a.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	if a.place == nil || a.yields == isDemoted {
		return
	}
	a.yields = isDemoted
	if isDemoted {
		a.arrived += demotionStep
	} else {
		a.arrived -= demotionStep
	}
	asks := &q.asks
	if a.held {
		asks = &a.pacer.held
	}
	asks.Remove(a.place)
	a.place = insert(asks, a)
	askAt(asks.Front()).wake() // Only the first request watches the clock.
}
