//go:build !linux && !darwin

package host

import "time"

var processStart = time.Now()

// BootClock stands still while this kind of machine sleeps, so a node that wakes up may use what it held, once.
func BootClock() int64 { return int64(time.Since(processStart)) }

// Slept is not known on this kind of machine, where a controller must not sleep.
func Slept() time.Duration { return 0 }
