package signal

import (
	"testing"
	"time"
)

func TestLeft(t *testing.T) {
	now := time.Date(2026, 7, 25, 14, 53, 20, 0, time.UTC)
	for _, row := range []struct {
		format, value string
		want          time.Duration // 0 = it does not fit
	}{
		{"seconds", "43288", 43288 * time.Second},
		{"seconds", " 1.5 ", 1500 * time.Millisecond},
		{"seconds", "0", 0},
		{"seconds", "-1", 0},
		{"seconds", "1e3", 0},
		{"seconds", "soon", 0},
		{"seconds", "", 0},
		{"seconds", "99999999999999999999999999", 0},
		{"seconds", "2764801", 0}, // more than 32 days: it is an epoch in another format
		{"ms", "250", 250 * time.Millisecond},
		{"epoch", "1784991260", time.Minute},
		{"epoch", "1784991200", 0},
		{"epoch", "60", 0},
		{"epoch_ms", "1784991200500", 500 * time.Millisecond},
		{"iso", "2026-07-25T14:54:00Z", 40 * time.Second},
		{"iso", "2026-07-25T16:54:00.5+02:00", 40500 * time.Millisecond},
		{"iso", "2026-07-25 14:54:00", 0},
		{"datetime", "2026-07-25 14:54:00 +0000", 40 * time.Second},
		{"datetime", "2026-07-25 14:54:00 UTC", 40 * time.Second},
		{"datetime", "2026-07-25 14:54:00", 0},
		{"http_date", "Sat, 25 Jul 2026 14:54:00 GMT", 40 * time.Second},
		{"http_date", "40", 0},
		{"duration", "6m0s", 6 * time.Minute},
		{"duration", "20ms", 20 * time.Millisecond},
		{"duration", "6", 0},
		{"hms", "01:30:00", 90 * time.Minute},
		{"hms", "100:00:01", 100*time.Hour + time.Second},
		{"hms", "01:60:00", 0},
		{"hms", "01:30", 0},
		{"ietf", `"day";r=100;t=36000`, 10 * time.Hour},
		{"ietf", `"day";r=100;t=36000, "hour";r=3;t=60`, time.Minute},
		{"ietf", `"day";r=100;t=36000, hour;r=3`, 0},
		{"ietf", `"day";r=100`, 0},
		{"ietf", `"day";r=x;t=1`, 0},
		{"ietf", `10`, 0},
	} {
		if got, ok := Left(row.format, row.value, now); ok != (row.want != 0) || ok && got != row.want {
			t.Errorf("%s %q: %v, %v, want %v", row.format, row.value, got, ok, row.want)
		}
	}
}
