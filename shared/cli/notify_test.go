package cli

import (
	"net"
	"path/filepath"
	"testing"
)

func TestNotify(t *testing.T) {
	t.Setenv("NOTIFY_SOCKET", "")
	Notify(ServiceReady) // nobody asks for it
	t.Setenv("NOTIFY_SOCKET", filepath.Join(t.TempDir(), "missing"))
	Notify(ServiceReady)

	var conn *net.UnixConn
	for _, name := range []string{filepath.Join(t.TempDir(), "notify"), "@api-proxy-notify-test"} {
		var err error
		conn, err = net.ListenUnixgram("unixgram", &net.UnixAddr{Name: name, Net: "unixgram"})
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		t.Setenv("NOTIFY_SOCKET", name)
		Notify(ServiceReady)
		expect(t, conn, "READY=1")
	}

	// The watchdog starts last, because it never stops and would write to any later socket.
	t.Setenv("WATCHDOG_USEC", "3000")
	asked := make(chan struct{}, 1)
	Watchdog(func() {
		select {
		case asked <- struct{}{}:
		default:
		}
	})
	expect(t, conn, "WATCHDOG=1")
	<-asked
}

func expect(t *testing.T, conn *net.UnixConn, want string) {
	t.Helper()
	text := make([]byte, 64)
	n, err := conn.Read(text)
	if err != nil || string(text[:n]) != want {
		t.Errorf("systemd was told %q, %v; want %q", text[:n], err, want)
	}
}
