package proxy

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"apiproxy.internal/dataplane/internal/protocol/websocket"
)

// sockets are those that a node has open.
type sockets struct {
	count atomic.Int64 // with those that have not started yet
	mu    sync.Mutex
	open  map[*socket]struct{}
}

func (all *sockets) add(s *socket) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.open == nil {
		all.open = map[*socket]struct{}{}
	}
	all.open[s] = struct{}{}
}

func (all *sockets) remove(s *socket) {
	all.mu.Lock()
	defer all.mu.Unlock()
	delete(all.open, s)
	all.count.Add(-1)
}

func (all *sockets) list() []*socket {
	all.mu.Lock()
	defer all.mu.Unlock()
	return slices.Collect(maps.Keys(all.open))
}

// OpenSockets is the number of WebSockets that have not ended.
func (p *Proxy) OpenSockets() int64 { return p.sockets.count.Load() }

// CloseSockets closes each WebSocket with 1001 when its calls have their responses, or after patience.
func (p *Proxy) CloseSockets(patience time.Duration) {
	for _, s := range p.sockets.list() {
		s.finishWithin(endingDrain, patience)
	}
}

// StopSockets sends the close frames of all WebSockets without waiting for responses any longer.
func (p *Proxy) StopSockets() {
	for _, s := range p.sockets.list() {
		s.stop(endingDrain)
	}
}

// heartbeat is after how many sweeps without a message the client gets a pong, which needs no
// reply (RFC 6455 §5.5.3). It keeps balancers from closing an idle socket.
const heartbeat = 25

// SweepSockets does for idle sockets what a message does for the others. Call it every second.
func (p *Proxy) SweepSockets() {
	for _, s := range p.sockets.list() {
		b := s.current()
		if s.finishing.Load() == nil { // a graceful close has its own bound
			s.giveUpCalls(b.plan.Timeouts.Read)
		}
		if s.quiet.Add(1)%heartbeat == 0 {
			go s.down.to.Send(websocket.Message{Opcode: websocket.Pong})
		}
	}
}
