package upstream

import (
	"io"
	"net"
	"testing"
	"time"
)

func TestAConnectionClosedWhileIdleResetsTheTrust(t *testing.T) {
	peers := make(chan net.Conn, 2)
	p := newPool(plain, dialTo(listen(t, func(c net.Conn) { peers <- c })))
	defer p.Close()
	c := get(t, p)
	c.Release(true)
	p.trust.prove(time.Minute)
	(<-peers).Close()
	io.Copy(io.Discard, c.raw) // waits until the close has arrived
	get(t, p).Release(false)
	if p.trust.covers(recent + 1) {
		t.Error("the upstream is still trusted beyond the minimum")
	}
}
