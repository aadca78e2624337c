package metrics

import "apiproxy.internal/dataplane/internal/outcome"

// Past is what a provider's requests leave behind for up to a day. Times are Unix microseconds.
type Past struct {
	Hour            [outcome.Causes]int64 // the requests of the last hour
	ServedAt        int64                 // by the provider or from the cache
	SuccessAt       int64                 // by the provider
	CallersServedAt map[string]int64
	Unserved        map[Ending][]int64 // the last times; never empty
}

// Past returns a copy.
func (p *Provider) Past() *Past {
	e := &p.endings
	e.mu.RLock()
	defer e.mu.RUnlock()
	past := &Past{
		Hour: e.hour.sum, ServedAt: e.servedAt.Load(), SuccessAt: e.successAt.Load(),
		CallersServedAt: map[string]int64{}, Unserved: map[Ending][]int64{},
	}
	for key, row := range e.rows {
		switch newest := row.times.Newest(); {
		case newest == 0:
		case key.Cause == outcome.Served:
			past.CallersServedAt[key.Caller] = newest
		default:
			past.Unserved[key] = row.times.After(0)
		}
	}
	return past
}

const minutesPerHour = 60

// hour counts the requests of the present minute and the 59 before it, by cause.
type hour struct {
	minute  int64 // since the node started
	minutes [minutesPerHour][outcome.Causes]uint32
	sum     [outcome.Causes]int64
}

func (h *hour) advance(minute int64) {
	h.minute = max(h.minute, minute-minutesPerHour)
	for h.minute < minute {
		h.minute++
		oldest := &h.minutes[h.minute%minutesPerHour]
		for cause, count := range oldest {
			h.sum[cause] -= int64(count)
		}
		clear(oldest[:])
	}
}

func (h *hour) add(cause outcome.Cause, count uint64) {
	h.minutes[h.minute%minutesPerHour][cause] += uint32(count)
	h.sum[cause] += int64(count)
}
