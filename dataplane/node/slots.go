package node

import (
	"slices"
	"time"

	"apiproxy.internal/dataplane/internal/datadir"
	"apiproxy.internal/dataplane/internal/snapshot"
	"apiproxy.internal/shared/config"
)

// resumeSlots comes before the first configuration.
func (n *Node) resumeSlots() {
	saved, found := n.dir.Slots()
	if !found {
		return
	}
	past := snapshot.PastSlots{At: n.clock(), Unknown: saved.Stopped.IsZero(), Taken: saved.Taken}
	if !past.Unknown {
		past.At -= int64(min(max(time.Since(saved.Stopped), 0), time.Hour))
	}
	n.state.ResumeSlots(past)
	n.markSlotsInUse()
}

// noteSlots comes before a configuration is in force.
func (n *Node) noteSlots(doc *config.Document) {
	if n.totals != nil && !n.usesSlots && slices.ContainsFunc(doc.Windows(), func(w config.Window) bool { return w.Kind != config.Period }) {
		n.markSlotsInUse()
	}
}

// markSlotsInUse writes the file as a crash should leave it.
func (n *Node) markSlotsInUse() { n.usesSlots = n.dir.SaveSlots(datadir.Slots{}) == nil }

// saveSlots comes after the last request.
func (n *Node) saveSlots() {
	if n.usesSlots {
		_ = n.dir.SaveSlots(datadir.Slots{Stopped: time.Now().UTC(), Taken: n.state.TakenSlots(n.clock())})
	}
}
