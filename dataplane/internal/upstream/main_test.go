package upstream

import (
	"context"
	"net"
	"testing"
	"time"

	"go.uber.org/goleak"

	"apiproxy.internal/shared/host/hosttest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// patient timeouts never end a test's exchange.
var patient = Timeouts{Connect: 10 * time.Second, Send: 10 * time.Second, Read: 10 * time.Second}

var plain = Target{Scheme: "http", Host: "api.test", Addr: "api.test:80"}

// kept are the idle connections of the pools under test.
var kept = Keepalive{Idle: 8, Timeout: 2 * time.Minute}

func newPool(t Target, dial DialFunc) *Pool {
	p := NewPool(t, dial)
	p.SetKeepalive(kept)
	return p
}

// listen serves each connection to a loopback port and closes it afterwards.
func listen(t testing.TB, serve func(net.Conn)) (addr string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	var conns []net.Conn
	go func() {
		defer close(done)
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			conns = append(conns, c)
			serve(c)
		}
	}()
	t.Cleanup(func() {
		_ = l.Close()
		<-done
		for _, c := range conns {
			_ = c.Close()
		}
	})
	return l.Addr().String()
}

// dialTo connects to addr, whatever name is asked for.
func dialTo(addr string) DialFunc {
	return func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, addr)
	}
}

// memoryUpstream is the target plain on a network in memory.
type memoryUpstream struct {
	machine *hosttest.Host
	port    net.Listener
	asked   []string   // the addresses that were dialled
	peers   []net.Conn // the upstream's ends
}

func newMemoryUpstream(t *testing.T) *memoryUpstream {
	t.Helper()
	machine := hosttest.New(0).NewHost(plain.Host)
	port, err := machine.Listen(t.Context(), net.ListenConfig{}, plain.Addr)
	if err != nil {
		t.Fatal(err)
	}
	return &memoryUpstream{machine: machine, port: port}
}

func (u *memoryUpstream) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	u.asked = append(u.asked, addr)
	ours, err := u.machine.DialContext(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	theirs, err := u.port.Accept()
	u.peers = append(u.peers, theirs)
	return ours, err
}

func get(t testing.TB, p *Pool) *Conn {
	t.Helper()
	c, err := p.Get(patient, time.Time{}, false)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func closed(c *Conn) bool { return c.raw.SetWriteDeadline(time.Time{}) != nil }
