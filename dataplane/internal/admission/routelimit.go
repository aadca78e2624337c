package admission

import (
	"slices"

	"apiproxy.internal/dataplane/internal/codec/http1"
	"apiproxy.internal/dataplane/internal/metering/signal"
)

// A provider may throttle single routes. Such a 429 must not suspend the account's windows, which other
// routes can still use.

// isRefusedWithRoom reports whether a 429 is about a limit that the plan does not have. Such a response
// has no Retry-After, and its quota headers show room for the request: in the windows that the signal
// would close, and in all others that they describe.
func (r *Reservation) isRefusedWithRoom(s *signal.Signal, a *signal.Answer) bool {
	if a.Status != 429 || s.Means != signal.SlowDown {
		return false
	}
	for _, name := range []string{"retry-after", "retry-after-ms"} {
		if _, stated := http1.Get(a.Fields, name); stated {
			return false
		}
	}
	unproven := slices.Clone(s.Windows)
	for i := range r.Account.Counters {
		c := &r.Account.Counters[i]
		left := c.Remaining(a.Fields)
		if left < 0 {
			continue
		}
		if left == 0 || left < r.Meter.Price[c.Window] {
			return false
		}
		unproven = slices.DeleteFunc(unproven, func(window int) bool { return window == c.Window })
	}
	return len(unproven) == 0
}
