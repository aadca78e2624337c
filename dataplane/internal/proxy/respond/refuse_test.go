package respond

import "testing"

func TestWaitIsReadable(t *testing.T) {
	for seconds, want := range map[int64]string{
		1:      "1 s",
		119:    "119 s",
		120:    "about 2 minutes",
		3700:   "about 62 minutes",
		7200:   "about 2 hours",
		86400:  "about 24 hours",
		401913: "about 5 days",
	} {
		if got := string(appendWait(nil, seconds)); got != want {
			t.Errorf("%d s is written as %q, want %q", seconds, got, want)
		}
	}
}
