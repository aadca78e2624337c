package socket

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// connect returns both ends of a connection over loopback.
func connect(t testing.TB) (*Conn, *net.TCPConn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	ours, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	theirs, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = ours.Close(), theirs.Close() })
	return New(ours), theirs.(*net.TCPConn)
}

// More than the kernel buffers comes through whole, both ways at once.
func TestLongTransfers(t *testing.T) {
	c, peer := connect(t)
	data := make([]byte, 20<<20)
	for i := range data {
		data[i] = byte(i * i >> 8)
	}
	sent := make(chan error, 2)
	go func() { _, err := c.Write(data); sent <- err }()
	go func() { _, err := peer.Write(data); sent <- err }()
	echo := make(chan []byte)
	go func() { got := make([]byte, len(data)); _, _ = io.ReadFull(peer, got); echo <- got }()
	got := make([]byte, len(data))
	if _, err := io.ReadFull(c, got); err != nil || !bytes.Equal(got, data) {
		t.Errorf("read something else, or %v", err)
	}
	if !bytes.Equal(<-echo, data) {
		t.Error("something else was written")
	}
	if err := errors.Join(<-sent, <-sent); err != nil {
		t.Error(err)
	}
}

// Errors are those of package net.
func TestErrors(t *testing.T) {
	read := func(c net.Conn) error { _, err := c.Read(make([]byte, 1)); return err }
	write := func(c net.Conn) (err error) {
		for err == nil { // until the kernel has heard of the end
			_, err = c.Write([]byte("x"))
		}
		return err
	}
	for name, row := range map[string]struct {
		before func(ours net.Conn, theirs *net.TCPConn)
		do     func(net.Conn) error
		want   error
	}{
		"end":               {func(_ net.Conn, p *net.TCPConn) { _ = p.Close() }, read, io.EOF},
		"reset":             {func(_ net.Conn, p *net.TCPConn) { _ = p.SetLinger(0); _ = p.Close() }, read, syscall.ECONNRESET},
		"closed":            {func(c net.Conn, _ *net.TCPConn) { _ = c.Close() }, read, net.ErrClosed},
		"deadline":          {func(c net.Conn, _ *net.TCPConn) { _ = c.SetReadDeadline(time.Now().Add(time.Millisecond)) }, read, os.ErrDeadlineExceeded},
		"write after end":   {func(_ net.Conn, p *net.TCPConn) { _ = p.Close() }, write, syscall.EPIPE},
		"write when closed": {func(c net.Conn, _ *net.TCPConn) { _ = c.Close() }, write, net.ErrClosed},
		"write in vain":     {func(c net.Conn, _ *net.TCPConn) { _ = c.SetWriteDeadline(time.Now().Add(time.Millisecond)) }, write, os.ErrDeadlineExceeded},
	} {
		t.Run(name, func(t *testing.T) {
			ours, peer := connect(t)
			row.before(ours, peer)
			got := row.do(ours)
			theirs, peer := connect(t)
			row.before(theirs.Conn, peer)
			want := row.do(theirs.Conn)
			if !errors.Is(got, row.want) && !(row.want == syscall.EPIPE && errors.Is(got, syscall.ECONNRESET)) {
				t.Errorf("%v, want %v", got, row.want)
			}
			var op, other *net.OpError
			if errors.As(got, &op) != errors.As(want, &other) || op != nil && (op.Op != other.Op || op.Timeout() != other.Timeout()) {
				t.Errorf("%v, of package net %v", got, want)
			}
		})
	}
}

// A Write that awaits the answer returns with it, or with what came in its place, which
// is told once.
func TestAwaitAnswer(t *testing.T) {
	for name, row := range map[string]struct {
		answer func(c *Conn, p *net.TCPConn)
		want   error
	}{
		"an answer":        {func(_ *Conn, p *net.TCPConn) { _, _ = p.Write([]byte("!")) }, nil},
		"the end":          {func(_ *Conn, p *net.TCPConn) { _ = p.Close() }, io.EOF},
		"a reset":          {func(_ *Conn, p *net.TCPConn) { _ = p.SetLinger(0); _ = p.Close() }, syscall.ECONNRESET},
		"silence":          {func(c *Conn, _ *net.TCPConn) { _ = c.SetReadDeadline(time.Unix(1, 0)) }, os.ErrDeadlineExceeded},
		"closed meanwhile": {func(c *Conn, _ *net.TCPConn) { _ = c.Close() }, net.ErrClosed},
	} {
		t.Run(name, func(t *testing.T) {
			c, peer := connect(t)
			c.AwaitAnswer()
			go func() {
				_, _ = io.ReadFull(peer, make([]byte, 8))
				row.answer(c, peer)
			}()
			if n, err := c.Write([]byte("question")); n != 8 || err != nil {
				t.Fatalf("%d, %v", n, err)
			}
			b := make([]byte, 2)
			if n, err := c.Read(b); !errors.Is(err, row.want) || err == nil && string(b[:n]) != "!" {
				t.Errorf("%q, %v; want %v", b[:n], err, row.want)
			}
			if row.want != os.ErrDeadlineExceeded {
				return
			}
			_ = c.SetReadDeadline(time.Time{})
			_, _ = peer.Write([]byte("?"))
			if n, err := c.Read(b); string(b[:n]) != "?" || err != nil {
				t.Errorf("afterwards %q, %v", b[:n], err)
			}
		})
	}
}

// What does not fit into the kernel's buffers is not waited for with a part of it sent.
func TestAwaitAnswerToALongQuestion(t *testing.T) {
	c, peer := connect(t)
	question := make([]byte, 20<<20)
	go func() {
		_, _ = io.ReadFull(peer, make([]byte, len(question)))
		_, _ = peer.Write([]byte("!"))
	}()
	c.AwaitAnswer()
	if n, err := c.Write(question); n != len(question) || err != nil {
		t.Fatalf("%d, %v", n, err)
	}
	if _, err := c.Read(make([]byte, 1)); err != nil {
		t.Error(err)
	}
}

// What is no system socket works as it did.
func TestPipe(t *testing.T) {
	near, far := net.Pipe()
	c := New(near)
	c.AwaitAnswer()
	go func() { _, _ = io.Copy(far, io.LimitReader(far, 1)) }()
	b := []byte("x")
	if _, err := c.Write(b); err != nil || !c.IsQuiet() {
		t.Error(err)
	}
	if _, err := c.Read(b); err != nil {
		t.Error(err)
	}
	_, _ = near.Close(), far.Close()
}
