package node

import (
	"errors"
	"io/fs"
	"maps"
	"path/filepath"
	"time"

	"apiproxy.internal/dataplane/internal/lease"
	"apiproxy.internal/shared/durable"
	"apiproxy.internal/shared/wire"
)

// resumeFile is what a clustered node needs after a restart, also of its machine, if no
// controller is available.
type resumeFile struct {
	Holds map[string]wire.Hold `json:"holds,omitempty"`
	// Units are written by a clean stop, at the time Stopped, and removed before they are used.
	Units   map[string]lease.Unspent `json:"units,omitempty"`
	Stopped time.Time                `json:"stopped,omitzero"`
}

func (n *Node) resumePath() string { return filepath.Join(n.options.DataDir, "resume.json") }

// resume takes up the holds and units of the process before.
func (c *cluster) resume() {
	var file resumeFile
	if err := durable.Read(c.node.resumePath(), &file, resumeFormat); err != nil {
		if !errors.Is(err, fs.ErrNotExist) {
			c.node.log.Warn("breaker holds are unknown until a controller is available", "error", err.Error())
		}
		return
	}
	c.holds = file.Holds
	c.member.Breakers.Resume(c.node.clock(), time.Now(), file.Holds)
	if len(file.Units) > 0 && c.writeResume(resumeFile{Holds: file.Holds}) {
		c.member.Periods.Resume(c.node.clock(), max(int64(time.Since(file.Stopped)), 0), file.Units)
	}
}

// saveHolds runs in the member's loop, so that a hold is on disk before it is confirmed.
func (c *cluster) saveHolds() {
	if holds := c.member.Breakers.Holds(); !maps.Equal(holds, c.holds) && c.writeResume(resumeFile{Holds: holds}) {
		c.holds = holds
	}
}

// saveUnits follows the member's Leave.
func (c *cluster) saveUnits() {
	c.saveHolds()
	if units := c.member.Periods.Unspent(c.node.clock()); len(units) > 0 {
		c.writeResume(resumeFile{Holds: c.holds, Units: units, Stopped: time.Now().UTC()})
	}
}

func (c *cluster) writeResume(file resumeFile) bool {
	text, err := durable.Marshal(file, resumeFormat)
	if err == nil {
		err = keep(c.node.options.DataDir, c.node.resumePath(), string(text))
	}
	if err != nil {
		c.node.troubled("cannot save breaker holds and unspent units for a restart; check --data-dir", err)
	}
	return err == nil
}

// running is what a controller can recover from this node; nil without a published revision.
func (n *Node) running() *wire.Running {
	if e := n.inForce().entry; e != nil {
		return &wire.Running{Config: *e, Holds: n.cluster.member.Breakers.Holds()}
	}
	return nil
}
