package sharedcache

import (
	"context"
	"maps"
	"sync"
	"sync/atomic"
)

// maxPeers bounds the nodes that are waited for.
const maxPeers = 4096

// peers are the other nodes, and how far each has confirmed this node's broadcasts.
type peers struct {
	sequence atomic.Uint64 // of the last broadcast

	mu        sync.Mutex
	confirmed map[string]uint64
	progress  chan struct{} // closed and replaced when confirmed changes
}

func (p *peers) init() { p.confirmed, p.progress = map[string]uint64{}, make(chan struct{}) }

// heard notes a message of a node. A new node owes no confirmation of earlier broadcasts.
func (p *peers) heard(id string, confirms uint64) (isNew bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	before, known := p.confirmed[id]
	if known {
		p.confirmed[id] = max(before, confirms)
	} else if len(p.confirmed) < maxPeers {
		p.confirmed[id] = p.sequence.Load()
	}
	close(p.progress)
	p.progress = make(chan struct{})
	return !known
}

// await waits until all have confirmed the last broadcast. Those that have not when ctx ends
// are not waited for until they are heard again.
func (p *peers) await(ctx context.Context) {
	want := p.sequence.Load()
	for {
		p.mu.Lock()
		if ctx.Err() != nil {
			maps.DeleteFunc(p.confirmed, func(_ string, has uint64) bool { return has < want })
		}
		all, progress := true, p.progress
		for _, has := range p.confirmed {
			all = all && has >= want
		}
		p.mu.Unlock()
		if all {
			return
		}
		select {
		case <-progress:
		case <-ctx.Done():
		}
	}
}
