package memory

import (
	"bytes"
	"os"
	"runtime"
	"runtime/metrics"
	"strconv"
	"sync"
	"time"

	"apiproxy.internal/dataplane/internal/sys/memlimit"
)

// A node must refuse requests before the kernel kills it, but no single figure says how much memory it
// needs. Go's figure includes buffers that were never touched, and both Go's and the kernel's include
// garbage. So the gauge takes the lower figure, and subtracts garbage that will be collected in time.
//
// For example, a heap limit of 160 MiB gives a budget of 128 MiB. If Go has 140 MiB in use, of which 40
// may be garbage, 100 count and requests are admitted. With 170 MiB in use, all 170 count.
//
// The gauge is in one of three states:
//
//   - Embedded: the node shares its process with another program, so it estimates from its requests.
//   - Normal: the heap is within its limit, and garbage does not count.
//   - Collector behind: the heap is beyond its limit. Garbage counts, and the process may be about to be killed.
type gauge struct {
	manager   *Manager
	heapLimit int64
	fatal     int64 // resident bytes at which the process is about to be killed
	usage     *memoryUsage
	schedule  collectionSchedule
}

// setGauge gives the requests their budget.
func (m *Manager) setGauge(heapLimit, fatal int64) {
	g := &gauge{manager: m, heapLimit: heapLimit, fatal: fatal, usage: newMemoryUsage()}
	m.Requests.SetGauge(memlimit.Gauge{Budget: g.budget, Clock: m.Clock, Read: g.read})
}

// budget shrinks in a small container, where leastBudget is available only until the cache fills.
func (g *gauge) budget() int64 {
	return min(memoryBudget(g.heapLimit), max(g.fatal-g.manager.CacheBytes(), g.heapLimit))
}

func (g *gauge) read() (used int64, isFull bool) {
	m := g.manager
	isEmbedded := !m.OwnsProcess
	if isEmbedded {
		return m.Requests.Claimed() + m.InFlight()*usualRequest, false
	}
	cached := m.CacheBytes()
	inUse, garbage, resident := g.usage.read(cached)
	used = min(inUse, resident-cached)
	g.collectIfDue(used)
	isCollectorBehind := inUse > g.heapLimit
	if isCollectorBehind {
		return used, resident > g.fatal
	}
	return min(used, inUse-garbage), false
}

func (g *gauge) collectIfDue(used int64) {
	m, memory := g.manager, g.manager.Requests
	// Each connection and WebSocket has goroutines.
	load := memory.Claimed() + (int64(runtime.NumGoroutine())+m.InFlight())*usualRequest/2
	if g.schedule.isDue(time.Duration(m.Clock()), g.budget(), used, load, memory.Denials.Load()) {
		go m.collectGarbage()
	}
}

// collectionSchedule decides when to force a garbage collection. Freed memory counts as used until the next
// one, and a node that refuses requests allocates too little to start it. But memory that stays, such as
// open sockets, is not worth collecting, so the pauses grow while the load is unchanged.
type collectionSchedule struct {
	pause time.Duration

	// as of the last collection
	at            time.Duration
	load, denials int64
}

// isDue takes a rough size of all open work as load, in bytes, and the number of denials since the start.
func (s *collectionSchedule) isDue(now time.Duration, budget, used, load, denials int64) bool {
	const shortest, longestWhileDenying = 250 * time.Millisecond, 4 * time.Second
	pause, threshold := max(s.pause, shortest), budget/4*3
	if denials > s.denials { // A large body is denied long before the budget is used up.
		pause, threshold = min(pause, longestWhileDenying), budget/2
	}
	next := 4 * pause
	if max(load-s.load, s.load-load) > budget/32 {
		pause, next = shortest, shortest // Only a second collection empties the pools.
	}
	if used <= threshold || now-s.at < pause {
		return false
	}
	s.pause, s.at, s.load, s.denials = next, now, load, denials
	return true
}

// memoryUsage reads the memory of the process, without allocating. It is not safe for simultaneous use.
type memoryUsage struct {
	samples [5]metrics.Sample
	text    [128]byte
}

func newMemoryUsage() *memoryUsage {
	return &memoryUsage{samples: [...]metrics.Sample{
		{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/free:bytes"}, {Name: "/memory/classes/heap/released:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/gc/heap/live:bytes"},
	}}
}

var statm = sync.OnceValues(func() (*os.File, error) { return os.Open("/proc/self/statm") })

// read returns Go's bytes in use, how many of them may be garbage, and the anonymous resident bytes.
func (u *memoryUsage) read(cached int64) (inUse, garbage, resident int64) {
	metrics.Read(u.samples[:])
	sample := func(i int) int64 { return int64(u.samples[i].Value.Uint64()) }
	inUse, garbage = sample(0)-sample(1)-sample(2), max(sample(3)-sample(4), 0)
	file, err := statm()
	if err != nil { // Only Linux has it.
		return inUse, garbage, inUse + cached
	}
	n, _ := file.ReadAt(u.text[:], 0)
	_, rest, _ := bytes.Cut(u.text[:n], []byte(" "))
	all, rest, _ := bytes.Cut(rest, []byte(" "))
	ofFiles, _, _ := bytes.Cut(rest, []byte(" "))
	pages := func(text []byte) int64 { n, _ := strconv.ParseInt(string(text), 10, 64); return n }
	return inUse, garbage, (pages(all) - pages(ofFiles)) * int64(os.Getpagesize())
}
