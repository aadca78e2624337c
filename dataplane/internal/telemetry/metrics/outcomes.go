package metrics

import (
	"sync"
	"sync/atomic"
	"time"

	"apiproxy.internal/dataplane/internal/outcome"
	"apiproxy.internal/dataplane/internal/telemetry/latest"
	"apiproxy.internal/shared/wire"
)

// Ending is how requests to a provider have ended.
type Ending struct {
	Caller string // empty if there is none
	Cause  outcome.Cause
	Status int // 0 if they were served
}

// endings counts the requests of the last rateTicks by their Ending. A row without requests
// for a day is dropped, so removed callers leave nothing behind.
type endings struct {
	mu    sync.RWMutex
	rows  map[Ending]*endingRow
	ticks int
	hour  hour

	served              atomic.Uint64 // since the last tick, with or without a caller
	servedAt, successAt atomic.Int64  // see Past
}

type endingRow struct {
	running atomic.Uint64 // since the last tick
	past    [rateTicks]uint64
	sum     uint64 // of past
	times   latest.Times
}

func (r *endingRow) add(at int64) {
	r.running.Add(1)
	if at != 0 {
		r.times.Add(at)
	}
}

func (e *endings) observe(o *Observation) {
	if o.Cause != outcome.Served {
		e.add(Ending{o.Caller, o.Cause, o.Status}, o.At)
		return
	}
	e.served.Add(1)
	if o.Caller != "" {
		e.add(Ending{Caller: o.Caller}, o.At)
	}
	if o.At == 0 {
		return
	}
	e.servedAt.Store(o.At)
	if o.Fetched {
		e.successAt.Store(o.At)
	}
}

func (e *endings) add(key Ending, at int64) {
	e.mu.RLock()
	row := e.rows[key]
	if row != nil {
		row.add(at)
	}
	e.mu.RUnlock()
	if row != nil {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.rows == nil {
		e.rows = map[Ending]*endingRow{}
	}
	if e.rows[key] == nil {
		e.rows[key] = new(endingRow)
	}
	e.rows[key].add(at)
}

func (e *endings) tick(now int64, wall time.Time) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.ticks++
	e.hour.advance(now / int64(time.Minute))
	e.hour.add(outcome.Served, e.served.Swap(0))
	expired := wall.Add(-wire.HistorySpan).UnixMicro()
	for key, row := range e.rows {
		oldest := &row.past[e.ticks%rateTicks]
		row.sum -= *oldest
		*oldest = row.running.Swap(0)
		row.sum += *oldest
		if key.Cause != outcome.Served {
			e.hour.add(key.Cause, *oldest)
		}
		if row.sum == 0 && row.times.Newest() < expired {
			delete(e.rows, key)
		}
	}
}

// Endings are the requests of Stats.Window, except for those that were served and have no caller.
func (p *Provider) Endings() map[Ending]uint64 {
	e := &p.endings
	e.mu.RLock()
	defer e.mu.RUnlock()
	all := make(map[Ending]uint64, len(e.rows))
	for key, row := range e.rows {
		if row.sum > 0 {
			all[key] = row.sum
		}
	}
	return all
}
