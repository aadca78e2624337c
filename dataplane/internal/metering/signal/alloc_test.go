//go:build !race

package signal

import "testing"

func TestAllocations(t *testing.T) {
	for name, f := range ordinary(t) {
		if got := testing.AllocsPerRun(100, f); got != 0 {
			t.Errorf("%s: %v allocations, want 0", name, got)
		}
	}
}
