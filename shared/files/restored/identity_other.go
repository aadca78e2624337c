//go:build !linux

package restored

import (
	"strconv"

	"golang.org/x/sys/unix"
)

func identity(path string) (string, error) {
	var s unix.Stat_t
	err := unix.Stat(path, &s)
	return strconv.FormatUint(s.Ino, 10), err
}
