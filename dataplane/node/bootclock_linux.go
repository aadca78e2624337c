package node

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

// bootClock is the clock that goes on while the machine sleeps, in nanoseconds.
func bootClock() int64 {
	var t unix.Timespec
	// There since Linux 2.6.39. Telling the scheduler of the call would wake its monitor.
	_, _ = unix.RawSyscallNoError(unix.SYS_CLOCK_GETTIME, unix.CLOCK_BOOTTIME, uintptr(unsafe.Pointer(&t)), 0)
	return t.Nano()
}
