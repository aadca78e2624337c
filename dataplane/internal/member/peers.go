package member

import (
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"apiproxy.internal/dataplane/internal/upstream/breaker"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/wire"
)

// maxPeers bounds the entries that a node keeps. It is the most nodes that a leader admits.
const maxPeers = 4096

// Peer is another node's entry, and how long ago that node wrote it.
type Peer struct {
	wire.Gossip
	Age time.Duration
}

// peers are the entries of the other nodes, while this one hears no leader. It is safe for
// simultaneous use.
type peers struct {
	mu      sync.Mutex
	entries map[string]peerEntry
	// ledAt is when any of them last heard a leader. Entries from before are outdated: that leader
	// knew better, and their nodes may be gone. It is only valid if wasLed.
	ledAt  int64
	wasLed bool
}

type peerEntry struct {
	wire.Gossip
	at int64
}

// HearGossip takes in entries of other nodes.
func (m *Member) HearGossip(now int64, entries []Peer) {
	if !m.gossip.listening {
		return
	}
	entries = slices.DeleteFunc(entries, func(p Peer) bool { return p.Node == m.node })
	for _, p := range entries {
		m.peers.put(now-int64(p.Age), p.Gossip)
	}
	since := m.peersSince()
	for _, p := range entries {
		if now-int64(p.Age) >= since {
			m.Closures.HearPeer(now, p.Age, p.Closures)
		}
	}
	if slices.ContainsFunc(entries, isFailing) {
		m.Urge() // the report applies the evidence
	}
}

func isFailing(p Peer) bool {
	return slices.ContainsFunc(p.Breakers, func(b wire.GossipBreaker) bool { return b.Failures > 0 })
}

// Peers are the other nodes that have written since the last leader was heard, by id. There are none
// while this node hears a leader. Safe for simultaneous use.
func (m *Member) Peers(now int64) []Peer {
	if m.Led(now) {
		return nil
	}
	since := m.peersSince()
	m.peers.mu.Lock()
	defer m.peers.mu.Unlock()
	var all []Peer
	for _, id := range slices.Sorted(maps.Keys(m.peers.entries)) {
		if e := m.peers.entries[id]; e.at >= since {
			all = append(all, Peer{e.Gossip, time.Duration(now - e.at)})
		}
	}
	return all
}

// peersSince is when a leader was last heard by any node.
func (m *Member) peersSince() int64 {
	since := int64(math.MinInt64)
	if heard := m.roster.Heard.Load(); heard > 0 {
		since = heard
	}
	m.peers.mu.Lock()
	defer m.peers.mu.Unlock()
	if m.peers.wasLed {
		since = max(since, m.peers.ledAt)
	}
	return since
}

// openWithPeers opens the breakers that a leader would open.
func (m *Member) openWithPeers(now int64) {
	if !m.gossip.listening {
		return
	}
	evidence := map[string][]breaker.Peer{}
	for _, p := range m.Peers(now) {
		if p.State == status.Gone {
			continue
		}
		for _, b := range p.Breakers {
			evidence[b.Provider] = append(evidence[b.Provider], breaker.Peer{GossipBreaker: b, At: now - int64(p.Age)})
		}
	}
	for _, n := range m.Breakers.all() {
		if t := n.x.HearPeers(now, evidence[n.name]); t.Changed() {
			m.effects.BreakerChanged(n.name, t)
		}
	}
}

func (p *peers) put(at int64, g wire.Gossip) {
	p.mu.Lock()
	defer p.mu.Unlock()
	before, known := p.entries[g.Node]
	if (known && before.Incarnation == g.Incarnation && before.Nonce > g.Nonce) || (!known && len(p.entries) >= maxPeers) {
		return
	}
	if p.entries == nil {
		p.entries = map[string]peerEntry{}
	}
	g.Periods = nil // only a leader uses them
	p.entries[g.Node] = peerEntry{g, at}
	if g.LeaderSilentMS == nil {
		return
	}
	const year = 366 * 24 * time.Hour
	ledAt := at - min(max(*g.LeaderSilentMS, 0), year.Milliseconds())*int64(time.Millisecond)
	if !p.wasLed || ledAt > p.ledAt {
		p.ledAt = ledAt
		p.wasLed = true
	}
}

func (p *peers) clear() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.entries = nil
	p.wasLed = false
}
