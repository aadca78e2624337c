package leader

import (
	"slices"
	"time"

	"apiproxy.internal/shared/wire"
)

// Only nodes can read a key, or a token in a variable or file. Until one has reported their hashes, a command
// reaches only the names of such secrets, and a disabled value would outlast the command that enables it.

// AwaitsSecrets reports whether a new leader has yet to hear the first node's secrets and commands.
func (l *Leader) AwaitsSecrets(now time.Time) bool {
	for id, n := range l.nodes {
		// A node repeats its commands once it follows this leader. After a lost store, an equal epoch may be another's.
		if l.hasCurrentInventory(id) && n.last.Epoch == l.epoch && l.Outranked() == 0 {
			return false
		}
	}
	return now.Sub(l.began) < reconnectTime
}

// hasCurrentInventory reports whether a node has reported the secrets of the revision in force.
func (l *Leader) hasCurrentInventory(id string) bool {
	n := l.nodes[id]
	return n != nil && n.inventory != nil && n.inventory.Revision == l.origin.Revision && !l.Diverged(id)
}

// hasInventory reports whether any node has reported its secrets, of whichever revision.
func (l *Leader) hasInventory() bool {
	for _, n := range l.nodes {
		if n.inventory != nil {
			return true
		}
	}
	return false
}

// CanEnableCaller reports false if a disabled value may belong to the caller or token, and no node has said so.
func (l *Leader) CanEnableCaller(now time.Time, caller, token string) bool {
	names := l.CallerClosures(caller, token)
	if names == nil || l.hasInventory() {
		return true
	}
	nameOf := wire.CallerClosure
	if token != "" {
		nameOf = wire.TokenClosure
	}
	closed, hasDisabledReference := l.closures.Commanded(now, nameOf("")), false
	for _, t := range l.doc.Caller(caller).Tokens {
		if t.Value != nil && slices.Contains(names, nameOf(t.ID())) && slices.Contains(closed, t.ID()) {
			hasDisabledReference = true
		}
	}
	// What the configuration does not explain is a value, or belongs to a removed token.
	for name, c := range l.doc.Callers {
		marks := c.Marks(name)
		closed = slices.DeleteFunc(closed, func(mark string) bool { return slices.Contains(marks, mark) })
	}
	return !hasDisabledReference || len(closed) == 0
}

// CanOpen reports false if a disabled secret may belong to the named key, and no node has said so. Accounts
// and nodes can always be opened.
func (l *Leader) CanOpen(now time.Time, name string) bool {
	c, isClosed := l.Closed(now)[name]
	isUnboundKey := isClosed && l.closable[name] && c.Secrets == ""
	return !isUnboundKey || l.hasInventory() || len(l.closures.Commanded(now, wire.SecretClosure(""))) == 0
}
