package datadir

import (
	"time"

	"apiproxy.internal/shared/quota/lease"
	"apiproxy.internal/shared/wire"
)

// Resume is the state that a clustered node needs after a restart or reboot if no controller is
// available.
type Resume struct {
	// Holds are the breakers that an operator holds open.
	Holds map[string]wire.Hold `json:"holds,omitempty"`
	// Units is the unspent quota that a clean stop saved at the time Stopped. It is removed from the
	// file before use.
	Units   map[string]lease.Unspent `json:"units,omitempty"`
	Stopped time.Time                `json:"stopped,omitzero"`
}

// Resume returns the saved state, or zero if the file is missing or damaged.
func (d *Dir) Resume() Resume {
	r, _ := load[Resume](d, resumeFile)
	return r
}

// SaveResume replaces the file.
func (d *Dir) SaveResume(r Resume) error { return save(d, resumeFile, r) }
