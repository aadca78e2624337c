package hosttest

import "time"

// defaultBuffer is about what Linux buffers for one direction of a connection.
const defaultBuffer = 4 << 20

// Link carries both directions of the connections that one host opens to another. Those that the
// other host opens use another link, so a partition needs a fault on both.
type Link struct {
	network      *Network
	from, to     *Host
	delay        time.Duration
	connectDelay time.Duration
	buffer       int
	held, cut    bool
	counts       Counts
	observe      func(Packet)
}

// Counts are the totals of a link.
type Counts struct {
	Connections int // They were opened.
	Writes      int // They were made in either direction.
	Sent        int // These bytes were written by the clients.
	Received    int // These bytes were written by the servers.
}

// Packet is one write to a connection.
type Packet struct {
	Connection int // The connections of a link count from 1.
	FromClient bool
	Data       []byte // It is valid only during the call.
}

// Link returns the link for the connections that h opens to a host, which may be h itself.
func (h *Host) Link(to *Host) *Link {
	n := h.network
	n.mu.Lock()
	defer n.mu.Unlock()
	key := [2]*Host{h, to}
	if n.links[key] == nil {
		n.links[key] = &Link{network: n, from: h, to: to, delay: n.delay, buffer: defaultBuffer}
	}
	return n.links[key]
}

// Delay sets how long later writes travel in each direction. Bytes never overtake each other.
func (l *Link) Delay(d time.Duration) { l.network.change(func() { l.delay = d }) }

// DelayConnect sets how long connecting takes. On a link to NATS it would stop virtual time.
func (l *Link) DelayConnect(d time.Duration) { l.network.change(func() { l.connectDelay = d }) }

// Buffer sets how many unread bytes make a writer wait. The default is 4 MiB, and the least is 1.
func (l *Link) Buffer(size int) { l.network.change(func() { l.buffer = max(size, 1) }) }

// Hold keeps connections open but delivers nothing until Heal. New connections fail.
func (l *Link) Hold() { l.network.change(func() { l.held = true }) }

// Cut resets all connections and loses what is in flight. New connections fail until Heal.
func (l *Link) Cut() {
	l.network.change(func() {
		l.cut = true
		for c := range l.network.conns {
			if c.link == l {
				c.reset()
			}
		}
	})
}

// Heal ends Hold and Cut, and delivers what was held. Delays remain.
func (l *Link) Heal() {
	l.network.change(func() {
		l.held = false
		l.cut = false
	})
}

// Observe calls f before each write, in the writer's goroutine, so f must be safe for concurrent
// use and must not sleep. It may begin a fault, which then affects that write. Nil ends it.
func (l *Link) Observe(f func(Packet)) { l.network.change(func() { l.observe = f }) }

// Counts returns the totals so far.
func (l *Link) Counts() Counts {
	l.network.mu.Lock()
	defer l.network.mu.Unlock()
	return l.counts
}

func (l *Link) isSilent() bool {
	if l.held || l.from.state == stalled || l.to.state == stalled {
		return true
	}
	return l.from != l.to && (l.from.state == vanished || l.to.state == vanished)
}
