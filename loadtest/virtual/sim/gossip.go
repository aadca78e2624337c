package sim

import (
	"maps"
	"slices"
	"time"

	data "apiproxy.internal/dataplane/simapi"
	"apiproxy.internal/shared/wire"
)

// storedGossip is a node's entry, and when it was written.
type storedGossip struct {
	wire.Gossip
	at int64
}

// gossiper is a node's access to the bucket.
type gossiper interface {
	WriteGossip(wire.Gossip)
	ListenToGossip(bool)
}

// gossiperOf is nil for a node that does not gossip.
func (w *World) gossiperOf(n *node) gossiper {
	if !w.Gossips {
		return nil
	}
	return n
}

// WriteGossip stores an entry, and sends it to the nodes that listen.
func (n *node) WriteGossip(g wire.Gossip) {
	w := n.w
	if n.cut || n.mute {
		return
	}
	if !w.store.down {
		w.store.gossip[n.id] = storedGossip{g, w.now}
	}
	for _, peer := range w.nodes {
		if peer != n && peer.up && peer.listening {
			w.send(&n.process, &peer.process, func() { w.hearGossip(peer, []data.Peer{{Gossip: g}}) })
		}
	}
}

// ListenToGossip lets the node read the stored entries.
func (n *node) ListenToGossip(listen bool) {
	w := n.w
	n.listening = listen
	if !listen || w.store.down {
		return
	}
	w.deliver(n, func() {
		var all []data.Peer
		for _, id := range slices.Sorted(maps.Keys(w.store.gossip)) {
			stored := w.store.gossip[id]
			all = append(all, data.Peer{Gossip: stored.Gossip, Age: time.Duration(w.now - stored.at)})
		}
		w.hearGossip(n, all)
	})
}

func (w *World) hearGossip(n *node, entries []data.Peer) {
	w.tellMember(n, func(now int64) { n.member.HearGossip(now, entries) })
}

// readGossip lets a new leader read the stored entries.
func (w *World) readGossip(l *leader) {
	if !w.Gossips {
		return
	}
	w.stores(l, func() {
		var all []wire.Gossip
		for _, stored := range w.store.gossip {
			all = append(all, stored.Gossip)
		}
		w.handle(&l.process, func() { l.core.HearGossip(l.time(), all) })
	})
}
