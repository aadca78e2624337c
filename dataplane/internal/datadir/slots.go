package datadir

import (
	"errors"
	"io/fs"
	"time"

	"apiproxy.internal/dataplane/internal/lease"
)

// Slots keeps a restart of a standalone node from refilling the sliding windows and buckets of plans.
type Slots struct {
	// Stopped is zero while the node runs: after a crash any slot may just have been used.
	Stopped time.Time              `json:"stopped,omitzero"`
	Taken   map[string]lease.Taken `json:"taken,omitempty"`
}

// Slots is what the previous process left; false if it had no such window. A damaged file reads
// as that of a crash.
func (d *Dir) Slots() (Slots, bool) {
	s, err := load[Slots](d, slotsFile)
	return s, !errors.Is(err, fs.ErrNotExist)
}

// SaveSlots replaces the file.
func (d *Dir) SaveSlots(s Slots) error { return save(d, slotsFile, s) }
