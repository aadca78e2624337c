package sim

import (
	"strings"
	"testing"
)

func TestRandomFaultsWithMaxConcurrent(t *testing.T) {
	skipUnderRace(t)
	for seed := range randomRuns(45) {
		if r := Run(RandomConcurrent(seed)); r.First != "" {
			t.Errorf("seed %d: %s", seed, r.First)
		}
	}
}

// The negative control also shows that the nodes use the whole limit.
func TestCheckerSeesOneOpenRequestTooMany(t *testing.T) {
	skipUnderRace(t)
	for seed := range uint64(3) {
		c, provider := randomConcurrent(seed)
		provider.most, provider.demand = provider.most-1, 3
		if r := Run(c); !strings.Contains(r.First, "requests are open") {
			t.Errorf("seed %d: the first fault is %q", seed, r.First)
		}
	}
}
