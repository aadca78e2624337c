package host

import (
	"testing"
	"time"
)

// On this machine the clocks can be read, and it does not sleep while they are.
func TestSlept(t *testing.T) {
	first := Slept()
	for range 1000 {
		if d := Slept() - first; first < -time.Second || d >= time.Minute {
			t.Fatalf("%v at first, %v since then", first, d)
		}
	}
}
