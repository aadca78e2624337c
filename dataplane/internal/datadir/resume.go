package datadir

import (
	"time"

	"apiproxy.internal/dataplane/internal/lease"
	"apiproxy.internal/shared/wire"
)

// Resume is what a clustered node needs after a restart, also of its machine, if no controller is
// available.
type Resume struct {
	Holds map[string]wire.Hold `json:"holds,omitempty"`
	// Units are written by a clean stop, at the time Stopped, and removed before they are used.
	Units   map[string]lease.Unspent `json:"units,omitempty"`
	Stopped time.Time                `json:"stopped,omitzero"`
}

// Resume is what the previous process left; it is zero if the file is missing or damaged.
func (d *Dir) Resume() Resume {
	r, _ := load[Resume](d, resumeFile)
	return r
}

// SaveResume replaces the file.
func (d *Dir) SaveResume(r Resume) error { return save(d, resumeFile, r) }
