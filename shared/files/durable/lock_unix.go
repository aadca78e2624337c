//go:build unix

package durable

import (
	"errors"
	"os"
	"syscall"
)

func tryLock(f *os.File) (isHeldByAnother bool) {
	return errors.Is(syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB), syscall.EWOULDBLOCK)
}

// release ends the lock at once. Closing f does not, while a child process that is starting has a copy of it.
func release(f *os.File) { _ = syscall.Flock(int(f.Fd()), syscall.LOCK_UN) }
