package hosttest

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"apiproxy.internal/shared/host"
)

// fixture is a connection from a to b over a link that takes a second.
type fixture struct {
	*testing.T
	a, b           *Host
	link           *Link
	listener       net.Listener
	client, server net.Conn
	began          time.Time
}

func run(t *testing.T, name string, test func(f *fixture)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			n := New(time.Second)
			f := &fixture{T: t, a: n.NewHost("a"), b: n.NewHost("b"), began: time.Now()}
			f.link = f.a.Link(f.b)
			f.listener, _ = f.b.Listen(t.Context(), net.ListenConfig{}, ":80")
			f.client = f.dial("b:80", nil)
			f.server, _ = f.listener.Accept()
			test(f)
		})
	})
}

func (f *fixture) is(got, want error) {
	f.Helper()
	if !errors.Is(got, want) {
		f.Errorf("got error %v, want %v", got, want)
	}
}

func (f *fixture) dial(address string, want error) net.Conn {
	f.Helper()
	c, err := f.a.Dial(f.Context(), net.Dialer{Timeout: time.Minute}, address)
	f.is(err, want)
	return c
}

func (f *fixture) write(c net.Conn, text string, want error) {
	f.Helper()
	_, err := io.WriteString(c, text)
	f.is(err, want)
}

func (f *fixture) read(c net.Conn, text string, want error) {
	f.Helper()
	buffer := make([]byte, 100)
	n, err := c.Read(buffer)
	f.is(err, want)
	if string(buffer[:n]) != text {
		f.Errorf("read %q, want %q", buffer[:n], text)
	}
}

func (f *fixture) at(second float64) {
	f.Helper()
	if got := time.Since(f.began).Seconds(); got != second {
		f.Fatalf("at second %v, want %v", got, second)
	}
}

func TestConnections(t *testing.T) {
	run(t, "order", func(f *fixture) {
		f.write(f.client, "a", nil)
		f.link.Delay(0)
		f.write(f.client, "b", nil)
		f.read(f.server, "ab", nil)
		f.at(1)
	})
	run(t, "half-close and close", func(f *fixture) {
		f.client.(*conn).CloseWrite()
		f.write(f.client, "a", syscall.EPIPE)
		f.read(f.server, "", io.EOF)
		f.write(f.server, "b", nil)
		f.read(f.client, "b", nil)
		f.at(2)
		time.AfterFunc(time.Second, func() { f.client.Close() })
		f.read(f.client, "", net.ErrClosed)
		time.Sleep(time.Second) // virtual
		f.write(f.server, "c", nil)
		f.write(f.server, "d", syscall.EPIPE)
	})
	run(t, "reset", func(f *fixture) {
		f.client.(*conn).SetLinger(0)
		f.client.Close()
		f.read(f.server, "", syscall.ECONNRESET)
	})
	run(t, "read deadline", func(f *fixture) {
		f.write(f.client, "a", nil)
		time.AfterFunc(time.Second/4, func() { f.server.SetReadDeadline(f.began.Add(time.Second / 2)) })
		f.read(f.server, "", os.ErrDeadlineExceeded)
		f.at(0.5)
		f.server.SetDeadline(time.Time{})
		f.read(f.server, "a", nil)
	})
	run(t, "full buffer", func(f *fixture) {
		f.link.Buffer(2)
		f.client.SetWriteDeadline(f.began.Add(5 * time.Second))
		go f.read(f.server, "ab", nil)
		f.write(f.client, "abcd", nil)
		f.at(1)
		f.write(f.client, "e", os.ErrDeadlineExceeded)
		f.at(5)
		f.client.SetDeadline(time.Time{})
		f.server.Close()
		f.write(f.client, "e", syscall.EPIPE)
	})
	run(t, "peek", func(f *fixture) {
		f.write(f.client, "a", nil)
		f.client.Close()
		for _, want := range []host.State{{}, {Unread: true, Ended: true}} {
			if got := host.Peek(f.server); got != want {
				f.Errorf("got %+v, want %+v", got, want)
			}
			time.Sleep(time.Second) // virtual
		}
		f.read(f.server, "a", nil)
	})
	run(t, "handshake", func(f *fixture) {
		f.link.Hold()
		for range handshakeWrites {
			f.write(f.server, "a", nil)
			f.read(f.client, "a", nil)
		}
		f.link.Heal()
		f.write(f.server, "b", nil)
		f.read(f.client, "b", nil)
		f.at(1)
	})
	run(t, "observing", func(f *fixture) {
		seen := map[bool]string{}
		f.link.Observe(func(p Packet) { seen[p.FromClient] += string(p.Data) })
		f.write(f.client, "abc", nil)
		f.write(f.server, "d", nil)
		want := Counts{Connections: 1, Writes: 2, Sent: 3, Received: 1}
		if f.link.Counts() != want || seen[true] != "abc" || seen[false] != "d" {
			f.Errorf("counted %+v and saw %v", f.link.Counts(), seen)
		}
	})
}

func TestConnecting(t *testing.T) {
	run(t, "ports", func(f *fixture) {
		_, err := f.b.Listen(f.Context(), net.ListenConfig{}, ":80")
		f.is(err, syscall.EADDRINUSE)
		f.dial("a:80", syscall.ECONNREFUSED)
		f.dial("127.0.0.3:80", syscall.EHOSTUNREACH)
		second, _ := f.listener.(host.Duplicator).Duplicate()
		f.listener.Close()
		waiting := f.dial("127.0.0.2:80", nil)
		_, err = f.listener.Accept()
		f.is(err, net.ErrClosed)
		second.Close()
		f.read(waiting, "", syscall.ECONNRESET)
		f.dial("b:80", syscall.ECONNREFUSED)
	})
	run(t, "slowly", func(f *fixture) {
		f.link.DelayConnect(3 * time.Second)
		f.dial("b:80", nil)
		f.at(3)
		f.link.DelayConnect(time.Hour)
		f.dial("b:80", os.ErrDeadlineExceeded)
		ctx, cancel := context.WithTimeout(f.Context(), time.Second)
		defer cancel()
		_, err := f.a.DialContext(ctx, "tcp", "b:80")
		f.is(err, context.DeadlineExceeded)
		f.at(64)
	})
}

func TestFaults(t *testing.T) {
	for _, c := range []struct {
		name    string
		begin   func(f *fixture)
		dialErr error
		text    string
		readErr error
		second  float64
	}{
		{"hold", func(f *fixture) { f.link.Hold() }, syscall.EHOSTUNREACH, "late", nil, 10},
		{"stall", func(f *fixture) { f.b.Stall() }, syscall.EHOSTUNREACH, "late", nil, 10},
		{"cut", func(f *fixture) { f.link.Cut() }, syscall.EHOSTUNREACH, "", syscall.ECONNRESET, 1},
		{"kill", func(f *fixture) { f.b.Kill() }, syscall.ECONNREFUSED, "", io.EOF, 2},
		{"vanish", func(f *fixture) { f.b.Vanish() }, syscall.EHOSTUNREACH, "", syscall.ECONNRESET, 10},
	} {
		run(t, c.name, func(f *fixture) {
			time.AfterFunc(10*time.Second, f.link.Heal)
			time.AfterFunc(10*time.Second, f.b.Resume)
			f.write(f.client, "request", nil)
			f.write(f.server, "early", nil)
			time.Sleep(time.Second) // virtual
			c.begin(f)
			io.WriteString(f.server, "late")
			f.dial("b:80", c.dialErr)
			f.read(f.client, "early", nil)
			f.read(f.client, c.text, c.readErr)
			f.at(c.second)
			time.Sleep(10 * time.Second) // virtual
			f.dial("b:80", nil)
		})
	}
}
