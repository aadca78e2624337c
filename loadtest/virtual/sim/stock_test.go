package sim

import (
	"math/rand/v2"
	"testing"

	"apiproxy.internal/shared/config"
)

func TestRandomFaultsOfBucketsWithStock(t *testing.T) {
	skipUnderRace(t)
	for seed := uint64(1); seed <= 40; seed++ {
		r := rand.New(rand.NewPCG(seed, 9))
		limit := []int64{15, 30, 100, 600}[r.IntN(4)]
		w := &Window{Limit: limit, Per: 10 * second, Shape: config.ShapeBucket, Costs: []int64{1, 1, 1, 1 + r.Int64N(limit)}}
		result := Run(withStandbyFaults(r, seed, w))
		if result.First != "" {
			t.Errorf("seed %d: %s", seed, result.First)
		}
	}
}
