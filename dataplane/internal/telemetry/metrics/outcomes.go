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
	Status int    // 0 if they were served
	Window string // see wire.Unresolved
	// Masked says that the provider failed, but the cache hid that. The request also counts as served.
	Masked bool
}

// endings counts the recent requests by their Ending. A row without requests
// for a day is dropped, so removed callers leave nothing behind.
type endings struct {
	mu    sync.RWMutex
	rows  map[Ending]*endingRow
	ticks int
	hour  hour
	all   recentCount // of all requests

	served              atomic.Uint64 // since the last tick, with or without a caller
	servedAt, successAt atomic.Int64  // see Past
}

type endingRow struct {
	running atomic.Uint64 // since the last tick
	recent  recentCount
	times   latest.Times
}

func (r *endingRow) add(at int64) {
	r.running.Add(1)
	if at != 0 {
		r.times.Add(at)
	}
}

func (e *endings) observe(o *Observation) {
	if o.Cause != outcome.Served || o.Caller != "" {
		e.addRow(o)
	}
	if o.Cause != outcome.Served {
		return
	}
	e.served.Add(1)
	if o.At == 0 {
		return
	}
	e.servedAt.Store(o.At)
	if o.Fetched {
		e.successAt.Store(o.At)
	}
}

// addRow is separate from observe to keep the stack of most requests small.
func (e *endings) addRow(o *Observation) {
	key := Ending{Caller: o.Caller, Cause: o.Cause}
	if o.Cause != outcome.Served {
		key.Status = o.Status
		key.Window = o.Window
	}
	e.add(key, o.At)
}

// NoteSuccess records that the provider has served a request that no caller waited for.
func (p *Provider) NoteSuccess(at int64) { p.endings.successAt.Store(at) }

// NoteMaskedFailure records a failure of the provider that no caller has seen.
func (p *Provider) NoteMaskedFailure(cause outcome.Cause, at int64) {
	p.endings.add(Ending{Cause: cause, Masked: true}, at)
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
	minute := now / int64(time.Minute)
	e.hour.advance(minute)
	total := e.served.Swap(0)
	e.hour.add(outcome.Served, total)
	expired := wall.Add(-wire.HistorySpan).UnixMicro()
	for key, row := range e.rows {
		count := row.running.Swap(0)
		row.recent.push(e.ticks, minute, count)
		if key.Cause != outcome.Served && !key.Masked {
			e.hour.add(key.Cause, count)
			total += count
		}
		if row.times.Newest() < expired && row.recent.ofLastTicks(e.ticks, rateTicks) == 0 {
			delete(e.rows, key)
		}
	}
	e.all.push(e.ticks, minute, total)
}

// Endings are the requests of Stats.Window, except for those that were served and have no caller.
func (p *Provider) Endings() map[Ending]uint64 {
	e := &p.endings
	e.mu.RLock()
	defer e.mu.RUnlock()
	all := make(map[Ending]uint64, len(e.rows))
	for key, row := range e.rows {
		if count := row.recent.ofLastTicks(e.ticks, rateTicks); count > 0 && !key.Masked {
			key.Window = ""
			all[key] += count
		}
	}
	return all
}
