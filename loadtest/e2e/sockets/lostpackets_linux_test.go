package sockets

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/gorilla/websocket"
	"golang.org/x/sys/unix"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/rig"
)

// dropAllPackets makes one socket of the test ignore all that arrives, as if the network lost it.
func dropAllPackets(conn *net.TCPConn) error {
	raw, err := conn.SyscallConn()
	if err != nil {
		return err
	}
	drop := unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}}
	if failed := raw.Control(func(fd uintptr) {
		err = unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &drop)
	}); failed != nil {
		return failed
	}
	return err
}

func TestLostPingEndsTheSocket(t *testing.T) {
	e2e.Slow(t)
	t.Parallel()
	// Without the node's own timeout, Linux retransmits the ping for a quarter of an hour.
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	silent := make(chan error, 1)
	upstream := e2e.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		conn, err := new(websocket.Upgrader).Upgrade(w, r, nil)
		if err == nil {
			defer conn.Close()
			err = dropAllPackets(conn.UnderlyingConn().(*net.TCPConn))
		}
		silent <- err
		<-ctx.Done()
	}))
	c := e2e.Start(t, 1, fmt.Sprintf("providers: {api: {upstream: %q, websocket: {}}}", upstream.URL))
	conn, _, err := websocket.DefaultDialer.DialContext(ctx, "ws"+strings.TrimPrefix(c.URL(0), "http")+"/api/", nil)
	rig.Must(t, err)
	defer conn.Close()
	context.AfterFunc(ctx, func() { conn.Close() })
	rig.Must(t, <-silent)
	conn.WriteMessage(websocket.PingMessage, nil)
	if _, _, err := conn.ReadMessage(); !websocket.IsCloseError(err, websocket.CloseInternalServerErr) {
		t.Errorf("got %v, want the close code 1011", err)
	}
}
