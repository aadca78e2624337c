package efficiency

import (
	"io"
	"math"
	"testing"
)

func TestOnlyTimingsOnABusyMachineAreNotJudged(t *testing.T) {
	for foreign, want := range map[float64]int{0.05: 3, 0.5: 2} {
		e := Efficiency{out: io.Discard}
		e.row("count", 2, 1, "")
		e.timing("slow", 2, 1, "")
		e.timing("broken", math.NaN(), 1, "")
		e.timing("fast", 1, 1, "")
		e.judgeTimings("part", foreign)
		if e.missed != want {
			t.Errorf("others use %g: %d targets are missed, want %d", foreign, e.missed, want)
		}
	}
}

func TestForeignShare(t *testing.T) {
	times := parseCPUTimes("cpu  300 50 100 450 20 10 20 50 0 0\ncpu0 1", "7 (a) b) S 1 7 7 0 -1 0 9 9 0 0 100 50 70 30 20 0")
	if got := times.foreignShare(parseCPUTimes("", "")); got != 0.25 {
		t.Errorf("%+v: got %g, want 0.25", times, got)
	}
}
