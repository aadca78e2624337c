package metrics

import (
	"sync"
	"sync/atomic"

	"apiproxy.internal/dataplane/internal/outcome"
)

// Ending is how requests to a provider have ended.
type Ending struct {
	Caller string // empty if there is none
	Cause  outcome.Cause
	Status int // 0 if they were served
}

// endings counts the requests of the last rateTicks by their Ending. A row without requests
// is dropped, so removed callers leave nothing behind.
type endings struct {
	mu    sync.RWMutex
	rows  map[Ending]*endingRow
	ticks int
}

type endingRow struct {
	running atomic.Uint64 // since the last tick
	past    [rateTicks]uint64
	sum     uint64 // of past
}

func (e *endings) add(key Ending) {
	e.mu.RLock()
	row := e.rows[key]
	if row != nil {
		row.running.Add(1)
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
	e.rows[key].running.Add(1)
}

func (e *endings) tick() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.ticks++
	for key, row := range e.rows {
		oldest := &row.past[e.ticks%rateTicks]
		row.sum -= *oldest
		*oldest = row.running.Swap(0)
		row.sum += *oldest
		if row.sum == 0 {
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
