package host

import (
	"time"

	"golang.org/x/sys/unix"
)

// BootClock is the clock that goes on while the machine sleeps, in nanoseconds.
func BootClock() int64 { return readClock(unix.CLOCK_MONOTONIC_RAW) }

// Slept is how long the machine has slept since it booted. A delay between the two readings can only make
// the result too small.
func Slept() time.Duration { return time.Duration(BootClock() - readClock(unix.CLOCK_UPTIME_RAW)) }

func readClock(id int32) int64 {
	var t unix.Timespec
	_ = unix.ClockGettime(id, &t) // Both clocks exist since macOS 10.12.
	return t.Nano()
}
