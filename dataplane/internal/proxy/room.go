package proxy

import (
	"sync"
	"time"

	"apiproxy.internal/dataplane/internal/downstream"
)

// maxWaitingBytes is to the bytes of waiting requests what server.max_in_flight is to their
// number: one provider may have half of it, and all together three quarters.
const maxWaitingBytes = 128 << 20

// room bounds the requests that wait for quota, so that other providers and stored responses
// are still served. Safe for simultaneous use.
type room struct {
	mu         sync.Mutex
	all        occupancy
	byProvider map[string]occupancy
}

type occupancy struct{ requests, bytes int64 }

func (o occupancy) plus(requests, bytes int64) occupancy {
	return occupancy{o.requests + requests, o.bytes + bytes}
}

func (o occupancy) fits(maxInFlight, quarters int64) bool {
	return o.requests <= maxInFlight*quarters/4 && o.bytes <= maxWaitingBytes*quarters/4
}

func (r *room) enter(provider string, bytes, maxInFlight int64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	own, all := r.byProvider[provider].plus(1, bytes), r.all.plus(1, bytes)
	if !own.fits(maxInFlight, 2) || !all.fits(maxInFlight, 3) {
		return false
	}
	if r.byProvider == nil {
		r.byProvider = map[string]occupancy{}
	}
	r.byProvider[provider], r.all = own, all
	return true
}

func (r *room) leave(provider string, bytes int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.all = r.all.plus(-1, -bytes)
	r.byProvider[provider] = r.byProvider[provider].plus(-1, -bytes)
	if r.byProvider[provider].requests == 0 {
		delete(r.byProvider, provider)
	}
}

func (r *room) waiting(provider string) int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.byProvider[provider].requests
}

// enterRoom counts the request as waiting, unless it is already; false = there is no room.
func (p *Proxy) enterRoom(x *exchange) bool {
	if x.queue.size > 0 {
		return true
	}
	size := x.heldBytes()
	if !p.room.enter(x.plan.Name, size, x.snap.MaxInFlight) {
		return false
	}
	x.queue.size, x.queue.since = size, p.Clock()
	x.plan.Metrics.Waiting(1)
	return true
}

// leaveRoom ends a wait, if there is one.
func (p *Proxy) leaveRoom(x *exchange) {
	if x.queue.size == 0 {
		return
	}
	p.room.leave(x.plan.Name, x.queue.size)
	x.plan.Metrics.Waiting(-1)
	waited := time.Duration(p.Clock() - x.queue.since)
	x.queue.size, x.queue.spent = 0, x.queue.spent+waited
	x.session.Postpone(waited) // the body may be unread
}

// heldBytes is what the node may have in memory of a request: its head, the start of its body,
// a stored response and the response to an earlier attempt.
func (x *exchange) heldBytes() int64 {
	body := min(x.raw.Length, maxBuffered)
	if x.raw.Length == downstream.Chunked {
		body = maxBuffered
	}
	return max(body, 0) + int64(len(x.raw.Target)+len(x.raw.Section)+len(x.turn.Stored.Body)+len(x.stream.Held))
}
