package admission

import "time"

// These checks decide whether a request that the provider has throttled (slow_down) is worth a retry.

// WasCharged reports whether the plan charges the attempt's response in a period of more than a minute.
func (r *Reservation) WasCharged() bool {
	due := r.Meter.Due(false)
	for i, w := range r.Account.Windows {
		if !w.IsShort() && due[i] > 0 {
			return true
		}
	}
	return false
}

// KeptPace reports whether the provider has throttled although we kept to its rate, so that waiting does
// not help. Only a provider whose headers count the remaining quota can show that.
func (r *Reservation) KeptPace(now time.Time) bool {
	_, fields := r.Meter.Response()
	kept := len(r.Account.Counters) > 0 && r.Meter.RetryAfter(now) == 0
	for i := range r.Account.Counters {
		c := &r.Account.Counters[i]
		w := r.Account.Windows[c.Window]
		counter := c.Read(fields, now)
		if !w.IsShort() || counter.Remaining < 0 {
			continue
		}
		// A window of one request has nothing left after any request.
		price := r.Meter.Price[c.Window]
		if counter.Remaining < price && w.Limit > price {
			return false
		}
		kept = true
	}
	return kept
}
