package commands

import (
	"testing"
	"time"
)

func TestDurationTakesDays(t *testing.T) {
	for text, want := range map[string]time.Duration{"0": 0, "90s": 90 * time.Second, "1d": 24 * time.Hour, "2d12h": 60 * time.Hour, "1day": 24 * time.Hour, "5min": 5 * time.Minute} {
		if d := duration(1); d.Set(text) != nil || time.Duration(d) != want {
			t.Errorf("%q is %s, want %s", text, &d, want)
		}
	}
	for _, text := range []string{"", "5", "d", "-1d", "1.5d", "1d-1h", "1d1d", "5M", "1h1d", "4000000000d"} {
		if d := duration(0); d.Set(text) == nil {
			t.Errorf("%q is accepted as %s", text, &d)
		}
	}
}
