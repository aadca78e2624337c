package hosttest

import (
	"context"
	"net"
	"os"
	"strconv"
	"syscall"
	"time"
)

// Clients take their ports in turn from this range.
const (
	firstClientPort = 10_000
	clientPorts     = 40_000
)

// DialContext is Dial in the form that http.Transport takes.
func (h *Host) DialContext(ctx context.Context, _, address string) (net.Conn, error) {
	return h.Dial(ctx, net.Dialer{}, address)
}

// Dial implements host.Host. Of d it uses Timeout and Deadline.
func (h *Host) Dial(ctx context.Context, d net.Dialer, address string) (net.Conn, error) {
	to, number, err := h.network.resolve(address)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: err}
	}
	link := h.Link(to)
	if err := link.awaitConnect(ctx, d); err != nil {
		return nil, opError("dial", to.addr(number), err)
	}
	c, err := link.connect(number)
	return c, opError("dial", to.addr(number), err)
}

func (n *Network) resolve(address string) (*Host, uint16, error) {
	name, number, err := splitAddress(address)
	if err != nil {
		return nil, 0, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	switch {
	case n.hosts[name] != nil:
		return n.hosts[name], number, nil
	case net.ParseIP(name) != nil:
		return nil, 0, syscall.EHOSTUNREACH
	}
	return nil, 0, &net.DNSError{Err: "no such host", Name: name, IsNotFound: true}
}

func splitAddress(address string) (string, uint16, error) {
	name, digits, err := net.SplitHostPort(address)
	if err != nil {
		return "", 0, err
	}
	number, err := strconv.ParseUint(digits, 10, 16)
	if err != nil {
		return "", 0, &net.AddrError{Err: "invalid port", Addr: address}
	}
	return name, uint16(number), nil
}

func (l *Link) awaitConnect(ctx context.Context, d net.Dialer) error {
	l.network.mu.Lock()
	ready := time.Now().Add(l.connectDelay)
	l.network.mu.Unlock()
	deadline := d.Deadline
	if d.Timeout != 0 {
		deadline = earlier(deadline, time.Now().Add(d.Timeout))
	}
	select {
	case <-ctx.Done():
	case <-time.After(time.Until(earlier(ready, deadline))):
	}
	if hasPassed(deadline) {
		return os.ErrDeadlineExceeded
	}
	return ctx.Err()
}

func (l *Link) connect(number uint16) (net.Conn, error) {
	l.network.mu.Lock()
	defer l.network.mu.Unlock()
	remote := l.from != l.to
	// A broken link must not refuse, because a refusal proves to a controller that a node is dead.
	if l.cut || l.isSilent() || (remote && l.from.state == killed) {
		return nil, syscall.EHOSTUNREACH
	}
	p := l.to.ports[number]
	if p == nil || len(p.queue) == backlog || (remote && l.to.state == killed) {
		return nil, syscall.ECONNREFUSED
	}
	l.counts.Connections++
	l.from.dialed = (l.from.dialed + 1) % clientPorts
	both := &pair{mu: &l.network.mu, link: l, number: l.counts.Connections, opened: time.Now()}
	client := &conn{pair: both, host: l.from, addr: l.from.addr(firstClientPort + l.from.dialed), isClient: true}
	server := &conn{pair: both, host: l.to, addr: l.to.addr(number), peer: client}
	client.peer = server
	l.network.conns[client] = struct{}{}
	l.network.conns[server] = struct{}{}
	p.queue = append(p.queue, server)
	p.changed.notify()
	return client, nil
}
