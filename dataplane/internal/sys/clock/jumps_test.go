package clock

import "testing"

func TestManyJumpsNeverUnderstateAnAge(t *testing.T) {
	var j Jumps
	const count = 3 * keptJumps
	for at := range int64(count) {
		j.record(at+1, leastJump)
	}
	for at := range int64(count + 1) {
		got, want := j.Since(at), (count-at)*leastJump
		if got < want || (got > want && at > count-keptJumps) {
			t.Errorf("%d since %d, want %d", got, at, want)
		}
	}
	if kept := len(*j.ahead.Load()); kept != keptJumps {
		t.Errorf("%d jumps are kept", kept)
	}
	if testing.AllocsPerRun(10, func() { j.Since(0) }) > 0 {
		t.Error("Since allocates")
	}
}

func TestOnlyAJumpThatUndoesTheLastAgesNothing(t *testing.T) {
	for name, row := range map[string]struct {
		seconds []int64
		want    int64
	}{
		"back and forth":            {[]int64{-40, 40, -40, 40}, 0},
		"forth and back":            {[]int64{40, -40, 40}, 40},
		"a correction, and a sleep": {[]int64{-3600, 3000}, 3000},
		"two equal sleeps":          {[]int64{-40, 40, 40}, 40},
	} {
		var j Jumps
		for i, step := range row.seconds {
			j.record(int64(i+1), step*leastJump)
		}
		if got := j.Since(0) / leastJump; got != row.want {
			t.Errorf("%s: %d s, want %d", name, got, row.want)
		}
	}
}
