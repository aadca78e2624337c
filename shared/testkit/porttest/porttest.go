// Package porttest reserves TCP ports for tests.
//
// A test that listens at port 0 and closes the listener has a port that the kernel may
// give to any other process a moment later. So a test reserves a port if it must name it
// before a server starts, starts a server again at it, or needs nobody to listen there.
package porttest

import (
	"fmt"
	"runtime"
	"strconv"
	"syscall"
	"testing"
)

// Reserve finds a port of all IPv4 addresses that refuses connections while the caller has no
// server there. Until release is called, once, Linux gives it only to a listener that asks for
// it by its number, with SO_REUSEADDR as servers do. On other systems it is only free now.
func Reserve() (port int, release func(), err error) {
	fd, err := socket()
	if err == nil {
		if port, err = bind(fd); err == nil && runtime.GOOS == "linux" {
			return port, func() { _ = syscall.Close(fd) }, nil
		}
		_ = syscall.Close(fd)
	}
	if err != nil {
		return 0, nil, fmt.Errorf("cannot reserve a port: %w", err)
	}
	return port, func() {}, nil
}

// socket is one that no child process inherits.
func socket() (int, error) {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err == nil {
		syscall.CloseOnExec(fd)
	}
	return fd, err
}

// bind takes a port that nobody has bound, and only then lets others share it.
func bind(fd int) (port int, err error) {
	if err := syscall.Bind(fd, &syscall.SockaddrInet4{}); err != nil {
		return 0, err
	}
	bound, err := syscall.Getsockname(fd)
	if err != nil {
		return 0, err
	}
	return bound.(*syscall.SockaddrInet4).Port, syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1)
}

// Port is reserved until the test ends.
func Port(t testing.TB) int {
	t.Helper()
	port, release, err := Reserve()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(release)
	return port
}

// Addr is host:port of a [Port] on loopback.
func Addr(t testing.TB) string {
	t.Helper()
	return "127.0.0.1:" + strconv.Itoa(Port(t))
}

// Addrs are so many of [Addr].
func Addrs(t testing.TB, count int) (all []string) {
	t.Helper()
	for range count {
		all = append(all, Addr(t))
	}
	return all
}
