//go:build linux || darwin

package durable

import (
	"math"
	"syscall"
)

// Free returns how many bytes may be written to the disk of a path, or math.MaxInt64 if that is
// unknown. Some file systems report no size at all.
func Free(path string) int64 {
	var s syscall.Statfs_t
	if err := syscall.Statfs(path, &s); err != nil || s.Blocks == 0 {
		return math.MaxInt64
	}
	blockSize := uint64(max(s.Bsize, 1))
	return int64(min(s.Bavail, math.MaxInt64/blockSize) * blockSize)
}
