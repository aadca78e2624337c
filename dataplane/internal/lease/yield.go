package lease

// yieldStep is longer than any wait, and shorter than rankStep.
const yieldStep = rankStep / 2

// Yield moves a waiting request behind all others of its rank, or back to its place.
func Yield(a *Ask, yields bool) {
	q := a.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	if a.place == nil || a.yields == yields {
		return
	}
	a.yields = yields
	if yields {
		a.arrived += yieldStep
	} else {
		a.arrived -= yieldStep
	}
	asks := &q.asks
	if a.held {
		asks = &a.pacer.held
	}
	asks.Remove(a.place)
	a.place = insert(asks, a)
	askAt(asks.Front()).wake() // Only the first request watches the clock.
}
