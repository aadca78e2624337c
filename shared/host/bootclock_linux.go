package host

import (
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// BootClock is the clock that goes on while the machine sleeps, in nanoseconds.
func BootClock() int64 { return readClock(unix.CLOCK_BOOTTIME) }

// Slept is how long the machine has slept since it booted. A delay between the two readings can only make
// the result too small.
func Slept() time.Duration { return time.Duration(BootClock() - readClock(unix.CLOCK_MONOTONIC)) }

// readClock does not tell the scheduler of the call, which would wake its monitor for milliseconds.
func readClock(id uintptr) int64 {
	var t unix.Timespec
	_, _ = unix.RawSyscallNoError(unix.SYS_CLOCK_GETTIME, id, uintptr(unsafe.Pointer(&t)), 0)
	return t.Nano()
}
