package datadir

import (
	"errors"
	"io/fs"
	"time"

	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/lease"
)

// Slots has a standalone node's usage of sliding windows and buckets, so that a restart does not refill
// them.
type Slots struct {
	// Stopped is the time of a clean stop. It is zero while the node runs, because after a crash any
	// unit may just have been used.
	Stopped time.Time              `json:"stopped,omitzero"`
	Taken   map[string]lease.Taken `json:"taken,omitempty"`
	// Owners let the next process recognize the windows that were renamed meanwhile.
	Owners []quota.Owner `json:"owners,omitempty"`
}

// Slots returns the usage that the previous process saved, or false if it had no such window. A damaged
// file counts as a crash.
func (d *Dir) Slots() (Slots, bool) {
	s, err := load[Slots](d, slotsFile)
	return s, !errors.Is(err, fs.ErrNotExist)
}

// SaveSlots replaces the file.
func (d *Dir) SaveSlots(s Slots) error { return save(d, slotsFile, s) }
