package rig

import (
	"context"
	"time"
)

// Patience is how long anything that has to happen may take on a loaded machine.
const Patience = 60 * time.Second

// Poll calls ok at an interval until it returns true, and reports whether it did before the
// timeout or the end of ctx.
func Poll(ctx context.Context, timeout, interval time.Duration, ok func() bool) bool {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for ctx.Err() == nil {
		if ok() {
			return true
		}
		Sleep(ctx, interval)
	}
	return false
}

// Sleep waits for d or for the end of ctx. It is for schedules; a test waits with waittest.Until.
func Sleep(ctx context.Context, d time.Duration) {
	if d <= 0 {
		return
	}
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}
