package broker

import (
	"slices"
	"time"

	"apiproxy.internal/shared/wire/latency"
)

const (
	// slowWrite is enough to delay shares by seconds, because the writes for nodes wait in one queue.
	slowWrite = 200 * time.Millisecond
	// writeGap is long because a quiet cluster seldom writes to its disk.
	writeGap = 90 * time.Second
)

// writeTimes keeps the disk apart, because the many fast writes to memory would hide its delay.
type writeTimes struct {
	began        time.Time
	disk, memory *latency.Streak
}

func newWriteTimes() writeTimes {
	return writeTimes{time.Now(), latency.NewStreak(slowWrite, writeGap), latency.NewStreak(slowWrite, writeGap)}
}

// timeWrite records a write that has just ended, also by a timeout.
func (k *Bucket) timeWrite(began time.Time) {
	if !k.b.Connected() {
		return // The store is unavailable rather than slow.
	}
	w := &k.b.writeTimes
	streak := w.memory
	if slices.Contains(lasting, k.name) {
		streak = w.disk
	}
	streak.Observe(int64(time.Since(w.began)), time.Since(began))
}

// WriteDelay is 0 unless writes stay slow.
func (b *Broker) WriteDelay() time.Duration {
	w := &b.writeTimes
	now := int64(time.Since(w.began))
	return max(w.disk.Delay(now), w.memory.Delay(now))
}
