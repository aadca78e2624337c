package breaker

import (
	"slices"
	"time"
)

const (
	// maxRecords bounds the requests, and the routes, that are remembered. A further one replaces any other.
	maxRecords = 4096
	// rememberedFor is how long after its last failure a request or a route is remembered.
	rememberedFor = int64(time.Hour)
	// callerBackoff covers the usual pause of a caller before its first retry.
	callerBackoff = int64(2 * time.Second)
)

// record holds the consecutive failures of a request or a route. A success deletes it.
type record struct {
	probe
	timedOut bool // The last failure of a request was a timeout.

	// Only routes have the other fields.
	name     string
	requests int      // So many different requests have failed.
	weight   int      // So many different subjects have failed.
	subjects []uint32 // They are the first maxTargets of those. Further ones always count.
}

// isFirstRetry reports whether an equal request is likely to be the caller's first retry. Refusing it
// would use up the caller's retries in seconds, while direct calls outlast a hang of a minute.
func (r *record) isFirstRetry(equal *Request) bool {
	pause := equal.arrivedAt - r.failedAt
	return r.failures == 1 && pause >= 0 && pause < callerBackoff
}

// addRequest counts a request of a route that has begun to fail.
func (r *record) addRequest(subject uint32) {
	r.requests++
	if slices.Contains(r.subjects, subject) {
		return
	}
	r.weight++
	if len(r.subjects) < maxTargets {
		r.subjects = append(r.subjects, subject)
	}
}

// records holds requests or routes by their hashes.
type records map[uint64]*record

func (all records) find(now int64, key uint64) *record {
	if r := all[key]; r != nil && now-r.failedAt < rememberedFor {
		return r
	}
	return nil
}

func (all records) addFailure(now int64, key uint64) *record {
	r := all.find(now, key)
	if r == nil {
		for other := range all {
			if len(all) < maxRecords {
				break
			}
			delete(all, other)
		}
		r = new(record)
		all[key] = r
	}
	r.add(now)
	return r
}
