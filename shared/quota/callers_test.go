package quota

import (
	"math/rand/v2"
	"testing"
)

// A node holds a request for the delay. So the ledger must refuse it just before that, and serve it afterwards.
func TestDelayEndsWhenTheCallerHasRoom(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	for range 10_000 {
		r := Remainder{Free: random.Int64N(100_000), Even: random.Int64N(100_000)}
		k := Kept{Expected: random.Int64N(2) * random.Int64N(100_000), Spread: random.Int64N(2) * random.Int64N(100_000)}
		wanted := 1 + random.Int64N(30_000)
		hasRoomAfter := func(passed float64) bool {
			kept := int64(min(float64(r.Even)*(1-passed), float64(k.Expected)+float64(k.Spread)*(1-passed)))
			return kept-kept%1000 <= max(r.Free-wanted, 0)
		}
		delay := r.Delay(k, wanted, 1000)
		isRight := hasRoomAfter(delay) && (delay == 0 || !hasRoomAfter(max(delay-0.01, 0)))
		if wanted > r.Free && !hasRoomAfter(0) {
			isRight = delay == 1
		}
		if !isRight {
			t.Fatalf("%+v, %+v: %d units are delayed by %v", r, k, wanted, delay)
		}
	}
}
