package hosttest

import (
	"context"
	"net"
	"syscall"
	"time"
)

const (
	firstFreePort = firstClientPort + clientPorts
	// backlog is how many connections may wait to be accepted. Further ones are refused.
	backlog = 1 << 16
)

// port is open while it has a listener.
type port struct {
	host      *Host
	number    uint16
	listeners int
	queue     []*conn
	changed   signal
}

type listener struct {
	*port
	closed bool
}

// Listen implements host.Host. It listens at the host's own address, whichever one is named.
// Port 0 takes the lowest free port from 50000, so a restarted server gets its address back.
func (h *Host) Listen(_ context.Context, _ net.ListenConfig, address string) (net.Listener, error) {
	_, number, err := splitAddress(address)
	if err != nil {
		return nil, &net.OpError{Op: "listen", Net: "tcp", Err: err}
	}
	h.network.mu.Lock()
	defer h.network.mu.Unlock()
	if number == 0 {
		number = firstFreePort
		for h.ports[number] != nil {
			number++
		}
	}
	if number == 0 || h.ports[number] != nil {
		return nil, opError("listen", h.addr(number), syscall.EADDRINUSE)
	}
	h.ports[number] = &port{host: h, number: number, listeners: 1}
	return &listener{port: h.ports[number]}, nil
}

func (l *listener) Addr() net.Addr { return l.host.addr(l.number) }

func (l *listener) Accept() (net.Conn, error) {
	mu := &l.host.network.mu
	mu.Lock()
	defer mu.Unlock()
	for !l.closed && len(l.queue) == 0 {
		l.changed.wait(mu, time.Time{})
	}
	if l.closed {
		return nil, opError("accept", l.Addr(), net.ErrClosed)
	}
	c := l.queue[0]
	l.queue = l.queue[1:]
	return c, nil
}

// Duplicate implements host.Duplicator.
func (l *listener) Duplicate() (net.Listener, error) {
	l.host.network.mu.Lock()
	defer l.host.network.mu.Unlock()
	if l.closed {
		return nil, opError("dup", l.Addr(), net.ErrClosed)
	}
	l.listeners++
	return &listener{port: l.port}, nil
}

func (l *listener) Close() error {
	l.host.network.mu.Lock()
	defer l.host.network.mu.Unlock()
	if l.closed {
		return opError("close", l.Addr(), net.ErrClosed)
	}
	l.closed = true
	l.changed.notify()
	l.listeners--
	if l.listeners == 0 {
		delete(l.host.ports, l.number)
		for _, c := range l.queue {
			c.closeWith(syscall.ECONNRESET)
		}
	}
	return nil
}
