//go:build !linux && !darwin

package durable

import "math"

// Free returns math.MaxInt64 on this system, so only a failed write reveals a full disk.
func Free(string) int64 { return math.MaxInt64 }
