//go:build !linux && !darwin

package leader

import "time"

// slept is not known here: on such a machine a controller must not sleep.
func slept() time.Duration { return 0 }
