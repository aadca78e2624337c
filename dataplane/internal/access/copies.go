package access

import (
	"errors"

	"apiproxy.internal/dataplane/internal/sys/memlimit"
)

// A body counts in the node's memory while it is held. Its check copies the parts that have to be
// decoded, and a caller chooses how large those are, so the copies count too.

// maxUnclaimed is the size in bytes up to which a copy is too small to matter.
const maxUnclaimed = 256 << 10

// NoMemory is the denial of a body that the node cannot check now.
var NoMemory = &Denial{Reason: errNoMemory.Error()}

var errNoMemory = errors.New("the node has too little free memory")

// claim reports whether there is room for a copy of that size.
func claim(copies *memlimit.Claim, size int) bool {
	return size <= maxUnclaimed || copies.TakeCopy(size)
}

// failed is the denial for an error in reading a body.
func (l *List) failed(err error) *Denial {
	if errors.Is(err, errNoMemory) {
		return NoMemory
	}
	return l.unreadable(err.Error())
}
