package metrics

import (
	"time"

	"apiproxy.internal/dataplane/internal/outcome"
	"apiproxy.internal/shared/wire"
)

// Past is what a provider's requests leave behind for up to a day. Times are Unix microseconds.
type Past struct {
	Hour      [outcome.Causes]int64 // the requests of the last hour
	Requests  wire.Recent
	ServedAt  int64 // by the provider or from the cache
	SuccessAt int64 // by the provider
	// Endings omit the requests that were served and have no caller.
	Endings map[Ending]PastEnding
}

// PastEnding is how often and when requests have ended in one way.
type PastEnding struct {
	Count wire.Recent
	Times []int64 // the last ones, the oldest first; never empty
}

// Past returns a copy.
func (p *Provider) Past() *Past {
	e := &p.endings
	e.mu.RLock()
	defer e.mu.RUnlock()
	past := &Past{
		Hour: e.hour.sum, Requests: e.all.sums(e.ticks), ServedAt: e.servedAt.Load(), SuccessAt: e.successAt.Load(),
		Endings: make(map[Ending]PastEnding, len(e.rows)),
	}
	for key, row := range e.rows {
		if times := row.times.After(0); times != nil {
			past.Endings[key] = PastEnding{Count: row.recent.sums(e.ticks), Times: times}
		}
	}
	return past
}

const (
	shortSpanTicks  = int(wire.ShortSpan / time.Second)
	longSpanMinutes = int64(wire.LongSpan / time.Minute)
)

// recentCount counts requests by tick for the short span, and by minute for the long one.
type recentCount struct {
	ticks   [shortSpanTicks]uint32
	minutes [longSpanMinutes]uint32
	minute  int64 // of the last push
}

// push must be called at each tick.
func (r *recentCount) push(tick int, minute int64, count uint64) {
	r.minute = max(r.minute, minute-longSpanMinutes)
	for r.minute < minute {
		r.minute++
		r.minutes[r.minute%longSpanMinutes] = 0
	}
	r.ticks[tick%shortSpanTicks] = uint32(count)
	r.minutes[r.minute%longSpanMinutes] += uint32(count)
}

func (r *recentCount) ofLastTicks(tick, length int) (sum uint64) {
	for age := range length {
		sum += uint64(r.ticks[(tick+shortSpanTicks-age)%shortSpanTicks])
	}
	return sum
}

func (r *recentCount) sums(tick int) wire.Recent {
	sums := wire.Recent{Short: int64(r.ofLastTicks(tick, shortSpanTicks))}
	for _, count := range r.minutes {
		sums.Long += int64(count)
	}
	return sums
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
