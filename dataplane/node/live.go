package node

import (
	"errors"

	"apiproxy.internal/dataplane/internal/snapshot"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/wire"
)

// clustered reports whether a controller says what is in force here.
func (n *Node) clustered() bool { return n.options.NATSURL != "" }

// revision is that of the configuration in force; 0 = none published.
func (n *Node) revision() uint64 { return n.inForce().Document.Revision }

// loadFirst finds the configuration to start with. In a cluster that is the one
// that was in force last, else that of the source, else none: the node waits for
// the controller and is not ready.
func (n *Node) loadFirst() error {
	if !n.clustered() {
		return n.load()
	}
	if applied, err := n.dir.Applied(n.applyEntry); applied || err != nil {
		return err
	}
	if n.options.Source != nil {
		err := n.load()
		if !errors.Is(err, errUndefinedProviders) {
			return err
		}
		n.log.Warn("this node waits for the controller's configuration", "reason", err.Error())
	}
	return nil
}

// unconfigured is what a node looks like from outside before it has a
// configuration.
var unconfigured = &published{Snapshot: &snapshot.Snapshot{Document: &config.Document{Server: config.DefaultServer()}}}

// inForce is the configuration in force, never nil.
func (n *Node) inForce() *published {
	if p := n.current.Load(); p != nil {
		return p
	}
	return unconfigured
}

// applyEntry compiles a published configuration completely, then swaps.
func (n *Node) applyEntry(e wire.ConfigEntry) error {
	doc, warnings, err := config.ParsePublished(e.Config)
	if err != nil {
		return err
	}
	if err := n.options.acceptable(doc); err != nil {
		return err
	}
	doc = doc.WithPresets(config.DecodePresets(e.Presets))
	doc.Revision = e.Revision
	if n.keysAwaitRevision.Swap(false) {
		n.state.Files().Reload()
	}
	return n.apply(doc, warnings, published{at: e.Time, author: e.Author, entry: &e})
}

// loadAgain applies what is in force once more, with the keys as they are now.
func (n *Node) loadAgain() error {
	p := n.current.Load()
	if p == nil {
		return nil
	}
	return n.apply(p.Document, nil, *p)
}

// follow takes up what the controller has published. One that this node cannot
// use leaves the old one in force, and the controller is told why.
func (n *Node) follow(e wire.ConfigEntry) {
	n.reloading.Lock()
	defer n.reloading.Unlock()
	if e.Revision <= n.revision() {
		n.restamp(e)
		return
	}
	if err := n.applyEntry(e); err != nil {
		if r := n.refused.Load(); r != nil && r.Revision >= e.Revision {
			return // it has come both from the watch and from a fetch, or again after a reconnect
		}
		n.refusals.Add(1)
		n.refused.Store(&wire.Refusal{Revision: e.Revision, Reason: err.Error()})
		n.log.Error("published configuration refused, the old one stays in force", "revision", e.Revision, "error", err.Error())
		n.urge()
		return
	}
	n.refused.Store(nil)
	n.log.Info("configuration applied", "revision", e.Revision, "author", e.Author)
	_ = n.dir.SaveApplied(e)
	n.urge() // whoever hears of it may rely on it that a restart keeps it
}

// restamp stores the entry in force again when it arrives under a new secret, or for the first
// time with SecureLink. Otherwise a controller would not recover it from this node.
func (n *Node) restamp(e wire.ConfigEntry) {
	p := *n.inForce()
	isInForce := p.entry != nil && p.entry.Revision == e.Revision && p.entry.Time.Equal(e.Time)
	if !isInForce || e.Stamp == "" || e.Stamp == p.entry.Stamp {
		return
	}
	p.entry = &e
	n.current.Store(&p)
	_ = n.dir.SaveApplied(e) // The data directory reports its own failures.
}
