package clients

import (
	"sync"
	"time"
)

type span struct{ from, to time.Time }

type backend string

const (
	headBackend    backend = "main backend"
	laggingBackend backend = "late backend"
	spareBackend   backend = "spare"
)

const outageReply = "status 503"

// answer is what a backend gave to a node.
type answer struct {
	from           backend
	serial         int     // of the read that caused it; 0 = the node's own call
	call           rpcCall // as the node sent it
	reply          string
	faulty         bool // The node at the head had another reply.
	at             time.Time
	step, lateStep int // of the two go-ethereum nodes
}

// read is what a caller got from a node.
type read struct {
	span
	serial, node       int
	call               *scriptedCall
	reply, cacheStatus string
}

// sighting is a block that a caller learned of through a node, at some instant of the span.
type sighting struct {
	span
	node, height int
}

// history is the record of a run. It is judged afterwards by its instants, so a stall changes no verdict.
type history struct {
	changes []span // when the head moved to each step; guarded by the provider

	mu        sync.Mutex
	answers   []answer
	reads     []read
	sightings []sighting
}

func (h *history) addAnswer(a answer) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.answers = append(h.answers, a)
}

func (h *history) addRead(r read) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.reads = append(h.reads, r)
}

func (h *history) addSighting(s sighting) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.sightings = append(h.sightings, s)
}

// wasHead reports whether the chain may have been at a step at some instant of a span.
func (h *history) wasHead(step int, during span) bool {
	return step < len(h.changes) && !h.changes[step].from.After(during.to) && h.lasted(step, during.from)
}

// lasted reports whether the chain may not have left a step before an instant.
func (h *history) lasted(step int, until time.Time) bool {
	return step+1 >= len(h.changes) || !h.changes[step+1].to.Before(until)
}
