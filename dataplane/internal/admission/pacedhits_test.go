package admission

import (
	"testing"
	"time"
)

func TestPacedHitCountsOncePerLifetime(t *testing.T) {
	var hits PacedHits
	counted := map[string]int{}
	for now := time.Duration(0); now < 10*time.Minute; now += time.Second {
		for key, interval := range map[string]time.Duration{"hot": time.Second, "slow": 2 * time.Minute} {
			if now%interval == 0 && hits.isFirst(int64(now), []byte(key), int64(time.Minute)) {
				counted[key]++
			}
		}
	}
	if counted["hot"] != 10 || counted["slow"] != 5 {
		t.Errorf("counted %v, want 10 hot and 5 slow", counted)
	}
}

func TestPacedHitDoesNotAllocate(t *testing.T) {
	p, key := Provider{PacedHits: new(PacedHits)}, []byte("key")
	if n := testing.AllocsPerRun(10, func() { p.CountPacedHit(0, key, 1, nil, nil) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}
