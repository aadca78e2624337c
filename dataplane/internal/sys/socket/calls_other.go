//go:build !linux || !(amd64 || arm64) || race

package socket

import "syscall"

// The race detector knows what Read and Write of package syscall put in order.

func receive(fd uintptr, p []byte, flags uintptr) (int, syscall.Errno) {
	if flags == 0 {
		return result(syscall.Read(int(fd), p))
	}
	n, _, err := syscall.Recvfrom(int(fd), p, int(flags))
	return result(n, err)
}

func send(fd uintptr, p []byte) (int, syscall.Errno) { return result(syscall.Write(int(fd), p)) }

func result(n int, err error) (int, syscall.Errno) {
	errno, _ := err.(syscall.Errno) // always; errors.As would allocate
	return max(n, 0), errno
}
