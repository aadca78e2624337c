package node

import (
	"bytes"
	"os"
	"runtime"
	"runtime/metrics"
	"strconv"
	"sync"
	"time"

	"apiproxy.internal/dataplane/internal/limit"
)

// setGauge gives the requests their budget. The process is about to be killed at fatal resident bytes.
func (n *Node) setGauge(heap, fatal int64) {
	memory, usage := n.proxy.Memory(), newMemoryUsage()
	// In a small container, leastBudget is only there until the cache fills.
	budget := func() int64 { return min(memoryBudget(heap), max(fatal-n.state.Cache().Resident(), heap)) }
	var schedule collectionSchedule
	memory.SetGauge(limit.Gauge{Budget: budget, Clock: n.clock, Read: func() (int64, bool) {
		if !n.options.OwnsProcess { // A measurement would include the heap of the host program.
			return memory.Claimed() + n.proxy.InFlight()*usualRequest, false
		}
		cached := n.state.Cache().Resident()
		inUse, garbage, resident := usage.read(cached)
		// Go's figure includes buffers that were never touched, and the kernel's includes garbage.
		used := min(inUse, resident-cached)
		// Each connection and WebSocket has goroutines.
		load := memory.Claimed() + (int64(runtime.NumGoroutine())+n.proxy.InFlight())*usualRequest/2
		if schedule.isDue(time.Duration(n.clock()), budget(), used, load, memory.Denials.Load()) {
			go n.collectGarbage()
		}
		if inUse > heap { // The collector has fallen behind, so garbage counts.
			return used, resident > fatal
		}
		return min(used, inUse-garbage), false
	}})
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

func (n *Node) collectGarbage() {
	runtime.GC()
	budget, used := n.proxy.Memory().State()
	if used <= budget/4*3 {
		return
	}
	if _, isDue := n.failures.count("(memory)", n.clock()); isDue {
		n.log.Warn("the memory budget is nearly used up", "budget_mib", budget>>20, "used_mib", used>>20, "in_flight", n.proxy.InFlight())
	}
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
