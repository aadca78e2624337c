package totals

import (
	"testing"
	"time"

	"apiproxy.internal/dataplane/internal/sys/clock/clocktest"
	"apiproxy.internal/shared/config"
)

// atRisk is how many units a crash would lose now, after so many were spent.
func (d *disk) atRisk(spent int64) (units int64) {
	for _, r := range *d.records.Load() {
		units += (r.Reserved - r.Spare) / int64(config.Unit)
	}
	return units - spent
}

// A client that polls in bursts does not cause writes for each of them. What a crash would lose
// stays within 0.2 % of the limit, and is the stock alone soon after the last burst.
func TestBurstsShareTheirReserve(t *testing.T) {
	const limit, bursts, requests = 1_000_000, 20, 60
	clocktest.Virtual(t, func(t *testing.T) {
		d := newDisk()
		spend := d.processWithLimit(t, "a", limit)
		var spent int64
		for range bursts {
			time.Sleep(3 * time.Second) // virtual
			for range requests {
				if !spend(1) {
					t.Fatalf("refused after %d requests", spent)
				}
				spent++
				time.Sleep(15 * time.Millisecond) // virtual
			}
			if lost := d.atRisk(spent); lost < 0 || lost > limit/500 {
				t.Errorf("a crash after %d requests would lose %d units", spent, lost)
			}
		}
		if writes := d.writes.Load(); writes > 2*bursts {
			t.Errorf("%d writes for %d bursts", writes, bursts)
		}
		time.Sleep(12 * time.Second) // virtual
		if lost := d.atRisk(spent); lost < 0 || lost > 3 {
			t.Errorf("a crash of the idle node would lose %d units, want three at most", lost)
		}
	})
}
