package abandonment

import (
	"testing"
	"time"
)

// Each character of a history is one second: a request waits (w), and one is also lost (l) or served
// (s); three are lost at once (L); nothing waits (.); or a minute passes in which requests wait (M).
func TestInterval(t *testing.T) {
	const ms = time.Millisecond
	learned := Interval{1000 * ms, 2200 * ms}
	for name, row := range map[string]struct {
		history string
		want    Interval
	}{
		"three losses":                    {"lll", learned},
		"two losses":                      {"lwwl", Interval{}},
		"a closed page":                   {"L", Interval{}},
		"as many are served":              {"lslslsl", Interval{}},
		"served ones are not saved up":    {"lssssslll", learned},
		"served ones do not end it":       {"lllsssss", learned},
		"the queue has been empty":        {"lll..w", Interval{}},
		"losses of an earlier queue":      {"ll..l", Interval{}},
		"a patient job keeps the queue":   {"lllM", Interval{}},
		"the overload outlasts that time": {"lllMlll", learned},
	} {
		var table Table
		var now int64
		page := Key{Caller: "page", Provider: "api"}
		for _, event := range row.history {
			for range max(map[rune]int{'M': 60}[event], 1) {
				now += int64(time.Second)
				if event != '.' {
					table.NoteWaiting(page, now)
				}
			}
			for range map[rune]int{'l': 1, 'L': 3}[event] {
				table.NoteLost(page, now, 1800*ms, 400*ms)
			}
			if event == 's' {
				table.NoteServed(page)
			}
		}
		if got, other := table.NoteWaiting(page, now), table.NoteWaiting(Key{Caller: "job", Provider: "api"}, now); got != row.want || other != (Interval{}) {
			t.Errorf("%s: got %v, and %v for another caller; want %v", name, got, other, row.want)
		}
	}
}
