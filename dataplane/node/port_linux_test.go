package node

import (
	"net"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// A client that reads slowly does not get megabytes into the system's buffers: what
// socket.Control sets for the listener holds for its connections.
func TestClientsBuffersAreBounded(t *testing.T) {
	l, err := listen(nil, "listen", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	client, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	c, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	raw, err := c.(syscall.Conn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	var unsent int
	_ = raw.Control(func(fd uintptr) { unsent, err = unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT) })
	if err != nil || unsent <= 0 || unsent > 1<<20 {
		t.Errorf("the connection takes %d bytes that it cannot send, %v", unsent, err)
	}
}
