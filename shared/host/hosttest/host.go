package hosttest

import (
	"io"
	"net"
	"net/netip"
	"sync/atomic"
	"syscall"
	"time"

	"apiproxy.internal/shared/host"
)

// Host is a machine with one address. Its faults affect only the network: goroutines keep running.
type Host struct {
	network *Network
	ip      netip.Addr
	booted  time.Time
	slept   atomic.Int64
	ports   map[uint16]*port
	dialed  uint16
	state   hostState
}

var _ host.Host = (*Host)(nil)

type hostState int

const (
	running hostState = iota
	stalled
	killed
	vanished
)

// IP returns the host's address.
func (h *Host) IP() netip.Addr { return h.ip }

// BootClock implements host.Host.
func (h *Host) BootClock() int64 { return int64(time.Since(h.booted)) + h.slept.Load() }

// Suspend makes the host wake up from a sleep of length d. Its boot clock jumps, and its timers do
// not. Unlike after a real sleep, the time of day stays the same.
func (h *Host) Suspend(d time.Duration) { h.slept.Add(int64(d)) }

// Stall holds all links of the host until Resume, including the one to itself.
func (h *Host) Stall() { h.network.change(func() { h.state = stalled }) }

// Kill looks to other hosts like the death of the process: they receive what it has written and
// then the end of each connection. Until Resume, its ports refuse them and it reaches only itself.
func (h *Host) Kill() { h.disconnect(killed, io.EOF) }

// Vanish looks to other hosts like a loss of power: their connections stay open and silent, and
// are reset at Resume. Until then, the host is unreachable and reaches only itself.
func (h *Host) Vanish() { h.disconnect(vanished, syscall.ECONNRESET) }

// Resume ends Stall, Kill or Vanish. The faults of single links remain.
func (h *Host) Resume() { h.network.change(func() { h.state = running }) }

func (h *Host) disconnect(state hostState, end error) {
	h.network.change(func() {
		h.state = state
		for c := range h.network.conns {
			if c.host == h && c.peer.host != h {
				c.reset()
				c.send(segment{end: end, closed: true})
			}
			if state == vanished && c.host != h && c.peer.host == h {
				c.inFlight = []segment{{end: end, closed: true}}
			}
		}
	})
}

func (h *Host) addr(port uint16) *net.TCPAddr {
	return net.TCPAddrFromAddrPort(netip.AddrPortFrom(h.ip, port))
}
