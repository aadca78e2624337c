//go:build alone

package accuracy

import "testing"

// A cluster of processes uses nearly all of its limit. Nodes that wait for a processor do not,
// so `make utilisation` runs this without other tests. `make accuracy` has the exact figures.
func TestUtilisation(t *testing.T) {
	for _, r := range measured(t, "loads") {
		if r.Utilisation < 95 {
			t.Errorf("%s: only %.2f %% of the limit used", r.title(), r.Utilisation)
		}
	}
}
