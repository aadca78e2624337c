package node

import "golang.org/x/sys/unix"

// bootClock is mach_continuous_time: Go's monotonic clock plus the time asleep, in nanoseconds.
func bootClock() int64 {
	var t unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_MONOTONIC_RAW, &t) // available since macOS 10.12
	return t.Nano()
}
