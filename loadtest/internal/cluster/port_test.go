package cluster

import (
	"errors"
	"net"
	"strings"
	"syscall"
	"testing"
)

func TestUsedControlPortNamesItsFlag(t *testing.T) {
	used, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer used.Close()
	_, err = Start(Options{Nodes: 1, Listen: "127.0.0.1:0", ProviderListen: "127.0.0.1:0", ControlListen: used.Addr().String(), Dir: t.TempDir(), LogDir: t.TempDir()})
	if !errors.Is(err, syscall.EADDRINUSE) || !strings.Contains(err.Error(), "--control-listen "+used.Addr().String()) {
		t.Error(err)
	}
}
