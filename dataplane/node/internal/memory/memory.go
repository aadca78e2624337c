// Package memory keeps a node within the memory of its container.
//
// For example, a container has 256 MiB and the cache 64 MiB. The heap then gets 160 MiB (limits.go), and
// requests are refused while more than 128 MiB are in use (gauge.go).
package memory

import (
	"log/slog"
	"runtime"
	"runtime/debug"
	"sync/atomic"

	"apiproxy.internal/dataplane/internal/sys/memlimit"
	"apiproxy.internal/dataplane/internal/telemetry/logs"
)

// Manager sets the limit of the heap and the budget of the requests. It is safe for simultaneous use.
type Manager struct {
	Log        *slog.Logger
	Clock      func() int64
	Requests   *memlimit.Memory
	InFlight   func() int64
	CacheBytes func() int64 // resident, outside the heap
	// OwnsProcess is false for a node within another program, whose memory must not count.
	OwnsProcess bool

	heapLimit atomic.Int64 // as Fit has last set it
	warnings  logs.Throttle
}

// Fit gives the garbage collector and the requests the memory that a cache of that size leaves.
func (m *Manager) Fit(cacheSize int64) {
	limits := processLimits()
	heap := heapLimit(limits.goLimit, limits.container, cacheSize)
	if isNew := m.heapLimit.Swap(heap) != heap; isNew && m.OwnsProcess {
		limits.log(m.Log, heap)
	}
	if min(heap, limits.goLimit) != noLimit { // Without any limit, a host program may set its own later.
		debug.SetMemoryLimit(heap)
	}
	m.Requests.Machine.Store(limits.machine)
	if heap != noLimit {
		m.setGauge(heap, cacheSize+max(heap, min(memoryBudget(heap), limits.container-cacheSize-outsideHeap)))
	}
}

// Check lets an idle node find out that its memory is free again, and logs refusals.
func (m *Manager) Check() {
	memory := m.Requests
	budget, used := memory.State()
	if memory.Refusals.Load() == 0 {
		return
	}
	if _, isDue := m.warnings.Count("refused", m.Clock()); isDue {
		m.Log.Warn("requests got 503 for lack of memory; the budget follows from the container's limit, GOMEMLIMIT and proxy.cache_size",
			"refused", memory.Refusals.Swap(0), "budget_mib", budget>>20, "used_mib", used>>20)
	}
}

func (m *Manager) collectGarbage() {
	runtime.GC()
	budget, used := m.Requests.State()
	if used <= budget/4*3 {
		return
	}
	if _, isDue := m.warnings.Count("nearly full", m.Clock()); isDue {
		m.Log.Warn("the memory budget is nearly used up", "budget_mib", budget>>20, "used_mib", used>>20, "in_flight", m.InFlight())
	}
}
