package restored

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// identity includes the time of birth, because Linux reuses the inodes of deleted files.
func identity(path string) (string, error) {
	var s unix.Statx_t
	err := unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_INO|unix.STATX_BTIME, &s)
	return fmt.Sprintf("%d %d.%09d", s.Ino, s.Btime.Sec, s.Btime.Nsec), err
}
