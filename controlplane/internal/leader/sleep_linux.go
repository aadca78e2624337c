package leader

import (
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// slept is how long the machine has slept since it was started: the clock that goes on
// meanwhile less the one that stands still. If this process loses its processor between
// the two, that is too little, and never too much.
func slept() time.Duration {
	boot := readClock(unix.CLOCK_BOOTTIME) // there since Linux 2.6.39
	return time.Duration(boot - readClock(unix.CLOCK_MONOTONIC))
}

// readClock does not tell the scheduler of the call, which would wake its monitor for milliseconds.
func readClock(id uintptr) int64 {
	var t unix.Timespec
	_, _ = unix.RawSyscallNoError(unix.SYS_CLOCK_GETTIME, id, uintptr(unsafe.Pointer(&t)), 0)
	return t.Nano()
}
