package rig

import (
	"testing"
	"time"
)

func TestDelayForMidnight(t *testing.T) {
	for now, want := range map[string]time.Duration{
		"2027-03-10T23:58:59Z":      0,
		"2027-03-10T23:59:30Z":      31 * time.Second,
		"2027-03-11T00:00:00Z":      0,
		"2027-03-10T23:59:30+08:00": 0,
		"2027-03-11T07:59:59+08:00": 2 * time.Second,
	} {
		at, err := time.Parse(time.RFC3339, now)
		if err != nil {
			t.Fatal(err)
		}
		if got := delayForMidnight(at); got != want {
			t.Errorf("at %s the delay is %v, want %v", now, got, want)
		}
	}
}
