// Package porttest reserves TCP ports for tests.
//
// A test that listens at port 0 and closes the listener has a port that the kernel may
// give to any other process a moment later. So a test reserves a port if it must name it
// before a server starts, starts a server again at it, or needs nobody to listen there.
package porttest

import (
	"runtime"
	"strconv"
	"syscall"
	"testing"
)

// Port is a port of all IPv4 addresses that refuses connections while the test has no
// server there. Until the test ends, Linux gives it only to a listener that asks for it by
// its number, with SO_REUSEADDR as servers do. On other systems it is only free now.
func Port(t testing.TB) int {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("cannot reserve a port: %v", err)
		}
	}
	fd, err := socket()
	must(err)
	release := func() { _ = syscall.Close(fd) }
	if runtime.GOOS == "linux" {
		t.Cleanup(release)
	} else {
		defer release()
	}
	// In this order: the port is chosen among those that nobody has bound, and shared afterwards.
	must(syscall.Bind(fd, &syscall.SockaddrInet4{}))
	must(syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1))
	bound, err := syscall.Getsockname(fd)
	must(err)
	return bound.(*syscall.SockaddrInet4).Port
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
