package node

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"apiproxy.internal/dataplane/internal/lease"
	"apiproxy.internal/dataplane/internal/snapshot"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/durable"
)

// slotsFile keeps a restart of a standalone node from refilling its sliding windows.
type slotsFile struct {
	// Stopped is zero while the node runs: after a crash any slot may just have been used.
	Stopped time.Time              `json:"stopped,omitzero"`
	Taken   map[string]lease.Taken `json:"taken,omitempty"`
}

func (n *Node) slotsPath() string { return filepath.Join(n.options.DataDir, "slots.json") }

// resumeSlots comes before the first configuration.
func (n *Node) resumeSlots() {
	var file slotsFile
	if err := durable.Read(n.slotsPath(), &file, slotsFormat); errors.Is(err, fs.ErrNotExist) {
		return
	}
	past := snapshot.PastSlots{At: n.clock(), Unknown: file.Stopped.IsZero(), Taken: file.Taken}
	if !past.Unknown {
		past.At -= int64(min(max(time.Since(file.Stopped), 0), time.Hour))
	}
	n.state.ResumeSlots(past)
	n.usesSlots = n.writeSlots(slotsFile{})
}

// noteSlots comes before a configuration is in force.
func (n *Node) noteSlots(doc *config.Document) {
	if n.totals != nil && !n.usesSlots && slices.ContainsFunc(doc.Windows(), func(w config.Window) bool { return w.Sliding > 0 }) {
		n.usesSlots = n.writeSlots(slotsFile{})
	}
}

// saveSlots comes after the last request.
func (n *Node) saveSlots() {
	if n.usesSlots {
		n.writeSlots(slotsFile{Stopped: time.Now().UTC(), Taken: n.state.TakenSlots(n.clock())})
	}
}

func (n *Node) writeSlots(file slotsFile) bool {
	text, err := durable.Marshal(file, slotsFormat)
	if err == nil {
		err = keep(n.options.DataDir, n.slotsPath(), string(text))
	}
	if err != nil {
		n.troubled("cannot save what is used of rolling windows; a restart will refill them; check --data-dir", err)
	}
	return err == nil
}
