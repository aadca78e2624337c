package datadir

import (
	"time"

	"apiproxy.internal/shared/files/restored"
)

// Origin finds out whether the directory of a standalone node is a restored copy.
func (d *Dir) Origin() *restored.Origin {
	origin, err := restored.Check(d.pathOf(originFile), time.Now())
	_ = d.noteWrite(originFile, err)
	return origin
}
