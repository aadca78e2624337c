package logs

import "testing"

// Dropped log lines are told of at once, then once a minute while it goes on.
func TestLostLinesAreTold(t *testing.T) {
	var l lostLines
	told := 0
	for second := range uint64(130) {
		if lost := l.since(second * 10); lost > 0 { // ten a second, from the second one on
			told++
		}
	}
	if told != 3 {
		t.Errorf("told %d times in 130 s, want 3", told)
	}
	if lost := l.since(1290); lost != 0 {
		t.Errorf("%d lines lost although nothing was dropped since", lost)
	}
}
