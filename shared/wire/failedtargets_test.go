package wire

import "testing"

func TestFailedTargetsCountOnce(t *testing.T) {
	all := FailedTargets{}
	sum := 0
	for _, step := range []struct {
		failures   int
		targets    string
		sign, want int
	}{
		{1, "a", 1, 1}, {3, "a b", 1, 3}, {2, "", 1, 5}, {0, "c", 1, 5},
		{1, "a", -1, 5}, {3, "a b", -1, 2}, {2, "", -1, 0},
	} {
		sum += all.Count(step.failures, step.targets, step.sign)
		if sum != step.want {
			t.Fatalf("%+v: %d", step, sum)
		}
	}
}
