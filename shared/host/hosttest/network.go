// Package hosttest is a TCP network in memory, for tests in virtual time (testing/synctest).
// Make the network inside the bubble. All methods are safe for concurrent use.
//
// Virtual time stands still while a goroutine waits for a mutex, and the NATS client holds one
// while it connects. The network therefore differs from a real one in two ways:
//
//   - Connecting over a broken link fails at once with EHOSTUNREACH instead of timing out.
//     [Link.DelayConnect] gives other clients a timeout.
//   - If the server writes first, as NATS does, the handshake is neither delayed nor held. It
//     consists of at most 16 writes at the instant of connecting.
package hosttest

import (
	"net/netip"
	"sync"
	"time"
)

// Network connects hosts.
type Network struct {
	delay time.Duration

	mu    sync.Mutex // It guards all hosts, links, listeners and connections.
	last  netip.Addr
	hosts map[string]*Host // The keys are both names and addresses.
	links map[[2]*Host]*Link
	conns map[*conn]struct{} // These ends are not closed yet.
}

// New returns a network whose links take delay in each direction, until [Link.Delay] changes that.
func New(delay time.Duration) *Network {
	return &Network{
		delay: delay,
		last:  netip.MustParseAddr("127.0.0.0"),
		hosts: map[string]*Host{},
		links: map[[2]*Host]*Link{},
		conns: map[*conn]struct{}{},
	}
}

// NewHost adds a machine, to which the name resolves from now on. Addresses count up from
// 127.0.0.1, so that a client that bypasses the network by mistake stays on the real machine.
func (n *Network) NewHost(name string) *Host {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.last = n.last.Next()
	return n.addHost(name, n.last)
}

// NewHostAt adds a machine that the others do not take for their own. Use it only as a client, so that
// nothing connects to its address.
func (n *Network) NewHostAt(ip netip.Addr) *Host {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.addHost(ip.String(), ip)
}

func (n *Network) addHost(name string, ip netip.Addr) *Host {
	h := &Host{network: n, ip: ip, booted: time.Now().Add(-time.Hour), ports: map[uint16]*port{}}
	n.hosts[name] = h
	n.hosts[h.ip.String()] = h
	return h
}

// change begins or ends a fault, which does not affect the bytes that were due before it.
func (n *Network) change(apply func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for c := range n.conns {
		c.receive()
		c.changed.notify()
	}
	apply()
}

// signal is a condition variable with a deadline. The network's mutex guards it.
type signal struct{ waiters chan struct{} }

func (s *signal) notify() {
	if s.waiters != nil {
		close(s.waiters)
		s.waiters = nil
	}
}

// wait releases mu until the next notify, or until a deadline that is not zero.
func (s *signal) wait(mu *sync.Mutex, deadline time.Time) {
	if s.waiters == nil {
		s.waiters = make(chan struct{})
	}
	notified := s.waiters
	mu.Unlock()
	defer mu.Lock()
	if deadline.IsZero() {
		<-notified
		return
	}
	timer := time.NewTimer(time.Until(deadline))
	defer timer.Stop()
	select {
	case <-notified:
	case <-timer.C:
	}
}
