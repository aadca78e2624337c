package retry

import "testing"

func TestFailingIsBounded(t *testing.T) {
	var f Failing
	const now = 2 * maxFailing
	for n := range int64(now) {
		f.Add(n, []uint64{uint64(n)})
	}
	newest := []uint64{now - 1}
	if len(f.until) != maxFailing || !f.HasAny(now, newest) {
		t.Errorf("it has %d targets, want %d with the newest", len(f.until), maxFailing)
	}
	if later := now + failingFor; f.IsEmpty(now) || !f.IsEmpty(later) || f.HasAny(later, newest) {
		t.Error("targets are not remembered for failingFor")
	}
}
