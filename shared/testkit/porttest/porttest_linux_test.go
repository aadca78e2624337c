package porttest

import (
	"errors"
	"net"
	"slices"
	"syscall"
	"testing"
)

func listen(t *testing.T, at string) (got string) {
	t.Helper()
	l, err := net.Listen("tcp", at)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	return l.Addr().String()
}

func TestRefusesBetweenServers(t *testing.T) {
	at := Addr(t)
	for range 2 {
		if _, err := net.Dial("tcp", at); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Fatalf("a connection to %s: %v", at, err)
		}
		listen(t, at)
	}
}

// Without the reservation, about 14 of these listeners would get one of the ports.
func TestNobodyElseGetsIt(t *testing.T) {
	reserved := Addrs(t, 200)
	for _, at := range reserved[:100] {
		listen(t, at)
	}
	for range 500 {
		if at := listen(t, "127.0.0.1:0"); slices.Contains(reserved, at) {
			t.Fatalf("%s was given to another listener", at)
		}
	}
}
