package upstream

import (
	"sync/atomic"
	"time"
)

// recent is how long a connection may have been idle to be as good as a new one, while
// nothing is known of the upstream: hardly any closes one so soon.
const recent = 10 * time.Second

// idleTrust is how long an upstream is known to keep an idle connection. Only a response
// raises it: a connection that a firewall has dropped looks as open as any other.
type idleTrust struct {
	proven atomic.Int64 // the longest idle time that a response has followed
}

func (t *idleTrust) covers(idle time.Duration) bool {
	return idle <= recent || int64(idle) <= t.proven.Load()
}

// prove notes that a response has arrived on a connection that was idle so long.
func (t *idleTrust) prove(idle time.Duration) {
	for {
		proven := t.proven.Load()
		if int64(idle) <= proven || t.proven.CompareAndSwap(proven, int64(idle)) {
			return
		}
	}
}

func (t *idleTrust) reset() { t.proven.Store(0) }
