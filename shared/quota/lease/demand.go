package lease

import (
	"math"

	"apiproxy.internal/shared/quota"
)

// demand estimates what the callers want, admitted or not, from counts that
// only grow. The slow average is over about a hundred requests, 0.2 to 2 s, so
// that shares do not follow the noise; the fast one is over two ticks.
type demand struct {
	count      int64 // micro-tokens taken and refused so far
	at         int64 // of the last sample
	active     int64 // last moment with any
	fast, slow float64
	usual      float64 // slow, when the newest request came
}

const (
	fastSpan = 2 * quota.Tick
	slowMost = 2.0 // seconds
	slowMin  = 0.2
	slowHits = 100
)

// sample takes in the count at now, where a request usually costs one.
func (d *demand) sample(now, count int64, one float64) {
	elapsed := now - d.at
	if elapsed < quota.Tick/50 {
		return
	}
	rate := d.rate(now, count)
	d.at = now
	if count > d.count {
		d.count, d.active, d.usual = count, now, d.slow
	}
	seconds := float64(elapsed) / quota.Second
	span := min(slowMost, max(slowMin, slowHits*one/max(d.slow, 1)))
	d.fast += (1 - math.Exp(-seconds*quota.Second/fastSpan)) * (rate - d.fast)
	d.slow += (1 - math.Exp(-seconds/span)) * (rate - d.slow)
	if d.changed(now, one) {
		d.slow = d.fast
	}
}

// changed reports whether the slow average is of a demand that is over: twelve requests
// that were due have not come, or far more come than chance explains. Where requests are
// independent of each other, the former happens by chance once in 160,000 times.
func (d *demand) changed(now int64, one float64) bool {
	missed := d.usual * float64(d.idle(now)) / quota.Second
	if missed > 12*one && d.fast < d.slow {
		return true
	}
	noise := math.Sqrt(max(d.fast, d.slow) * one * quota.Second / (2 * fastSpan))
	return d.fast-d.slow > 6*noise
}

// sustained is the demand to reserve units for. One request after a pause raises the fast average
// as if ten came each second, and units reserved for those would take another write to release.
func (d *demand) sustained(one float64) float64 {
	if d.usual < one && d.fast <= one*quota.Second/fastSpan {
		return d.slow
	}
	return max(d.fast, d.slow)
}

// rate is what came since the last sample, per second. A count that went back
// a little (see limit.Bucket.Counts) reads as nothing.
func (d *demand) rate(now, count int64) float64 {
	elapsed := max(now-d.at, quota.Tick/10)
	return float64(max(count-d.count, 0)) / float64(elapsed) * quota.Second
}

func (d *demand) idle(now int64) int64 { return now - d.active }

func whole(x float64) int64 { return int64(min(max(x, 0), quota.MaxDemand)) }
