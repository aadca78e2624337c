package memlimit

import (
	"math"
	"sync"
	"sync/atomic"
	"time"
)

// Memory decides by measurement whether a node has room. Only the buffers of bodies are claimed, because
// many can be allocated between two measurements. Safe for simultaneous use.
type Memory struct {
	// Size bounds the claims of responses that could be streamed.
	Size int64
	// Machine is the machine's memory in bytes, or 0. If no limit is known, the other claims get a quarter
	// of it, or Size if that is more.
	Machine atomic.Int64

	Denials  atomic.Int64 // claims and requests that found no room
	Refusals atomic.Int64 // requests that got 503 for that

	large   atomic.Int64 // of Size
	claimed atomic.Int64
	gauge   atomic.Pointer[Gauge] // nil = no limit is known
	first   atomic.Pointer[Claim] // see TakeAwaited

	measuring sync.Mutex
	measured  int64        // guarded by measuring
	due       atomic.Int64 // of the next measurement, on the gauge's clock
	unclaimed atomic.Int64 // bytes that the last measurement found beyond the claims
	isFull    atomic.Bool

	mu     sync.Mutex
	shared map[Form]*sharedBytes
}

// Gauge measures a node's memory.
type Gauge struct {
	Budget func() int64 // bytes
	Clock  func() int64 // nanoseconds
	// Read returns the bytes in use, and whether the process is about to be killed.
	Read func() (used int64, isFull bool)
}

// SetGauge sets the limit.
func (m *Memory) SetGauge(g Gauge) {
	m.gauge.Store(&g)
	m.due.Store(math.MinInt64)
}

// A measurement holds for a millisecond for each 32 MB that were free, in which no node can fill them.
const freePerNanosecond = 32

// State returns the budget and the bytes in use, or zeros if no limit is known.
func (m *Memory) State() (budget, used int64) {
	if m == nil || m.gauge.Load() == nil {
		return 0, 0
	}
	g := m.gauge.Load()
	if now := g.Clock(); now >= m.due.Load() {
		m.measure(g, now)
	}
	return g.Budget(), m.unclaimed.Load() + m.claimed.Load()
}

func (m *Memory) measure(g *Gauge, now int64) {
	m.measuring.Lock()
	defer m.measuring.Unlock()
	if now < m.due.Load() {
		return
	}
	used, isFull := g.Read()
	// A new claim may not show in the measurement yet, so the rest falls only as far as that does.
	m.unclaimed.Store(max(used-m.claimed.Load(), m.unclaimed.Load()-max(m.measured-used, 0), 0))
	m.measured = used
	m.isFull.Store(isFull)
	m.due.Store(g.Clock() + max((g.Budget()-used)/freePerNanosecond, int64(time.Millisecond)))
}

// Claimed is how many bytes of bodies are held.
func (m *Memory) Claimed() int64 { return m.claimed.Load() }

// Large is the part of Claimed that belongs to large bodies.
func (m *Memory) Large() int64 { return m.large.Load() }

// connectionBytes is the least part of the budget for each connection.
const connectionBytes = 48 << 10

// MaxConnections bounds the kernel's memory for sockets, which is not measured.
func (m *Memory) MaxConnections() int {
	if m == nil || m.gauge.Load() == nil {
		return math.MaxInt32
	}
	return int(min(m.gauge.Load().Budget()/connectionBytes, math.MaxInt32))
}

// Fits reports whether the budget has room for n more bytes.
func (m *Memory) Fits(n int) bool {
	budget, used := m.State()
	return budget == 0 || used+int64(n) <= budget
}

// IsFull reports whether even cache hits must be refused.
func (m *Memory) IsFull() bool {
	budget, _ := m.State()
	return budget > 0 && m.isFull.Load()
}

// allows reports whether there is room for the large claims and n bytes more.
func (m *Memory) allows(n int64, needed bool) bool {
	budget, used := m.State()
	switch {
	case budget > 0 && m.large.Load()+n <= min(m.Size/4*3, (budget-used)/2): // A few fit beside memory that stays, such as sockets.
		return true
	case !needed: // More buffers would take the room of requests.
		return budget == 0 && m.large.Load()+n <= m.Size/4*3
	case budget == 0:
		return m.large.Load()+n <= max(m.Size, m.Machine.Load()/4)
	}
	return used+n <= budget/8*7
}

const (
	// granted is the claim that is never refused, in bytes.
	granted = 16 << 10
	// small is the claim that succeeds while anything is left of the budget.
	small = 128 << 10
)

// Claim is one request's part of a Memory. The zero value and nil get everything.
type Claim struct {
	Of *Memory
	// Needed says that the response cannot be streamed. Those get more room.
	Needed bool
	bytes  atomic.Int64
	shared *sharedBytes
}

// Take claims n bytes more, or nothing.
func (c *Claim) Take(n int) bool { return c == nil || c.take(int64(n), c.Needed, small) }

// take lets a claim of up to modest bytes use the whole budget.
func (c *Claim) take(n int64, needed bool, modest int64) bool {
	if c.Of == nil {
		return true
	}
	m, total := c.Of, c.add(n)
	// A body of the default cache_max_body_size is still stored beside slow downloads of larger ones.
	passesDownloads := total > small && total <= 2*small && m.large.Load() <= m.Size/4*3 && m.Fits(int(m.claimed.Load()))
	if total <= granted || (total <= modest && m.Fits(0)) || passesDownloads || (total > modest && m.allows(0, needed)) {
		return true
	}
	m.Denials.Add(1)
	c.add(-n)
	return false
}

// add changes the claim unchecked, and returns its new size.
func (c *Claim) add(n int64) int64 {
	total := c.bytes.Add(n)
	c.Of.claimed.Add(n)
	if large := max(total, small) - max(total-n, small); large != 0 {
		c.Of.large.Add(large)
	}
	return total
}

// Return gives back up to n bytes.
func (c *Claim) Return(n int) {
	if held := c.bytes.Load(); held > 0 {
		c.add(-min(held, int64(n)))
	}
}

// TakeOptional is Take for the copy of a streamed response. It leaves requests about as much as all bodies
// hold. Larger copies must leave more, so that slow ones do not keep smaller ones out.
func (c *Claim) TakeOptional(n int) bool {
	weight := min(c.bytes.Load()+int64(n), small*3/2)
	leavesRoom := c.Of == nil || weight <= small/2 || c.Of.Fits(int(c.Of.Claimed()*weight/small))
	return leavesRoom && c.Take(n)
}

// TakeCopy is Take for bytes from the cache, which are refused only if a limit is known.
func (c *Claim) TakeCopy(n int) bool {
	budget, _ := c.Of.State()
	return budget == 0 || c.take(int64(n), true, 0)
}

// TakeAwaited is Take for a body that waits if it is denied. Partly read bodies would wait for each
// other's memory, so one at a time may use the last of it. EndAwaiting must follow.
func (c *Claim) TakeAwaited(n int) bool {
	const reserve = 32 << 20 // the largest such body, and its copy while it grows
	m := c.Of
	if c.Counts() && !m.allows(reserve, true) && !m.first.CompareAndSwap(nil, c) && m.first.Load() != c {
		m.Denials.Add(1)
		return false
	}
	return c.take(int64(n), true, small)
}

// EndAwaiting leaves the reserve of TakeAwaited to the next body.
func (c *Claim) EndAwaiting() {
	if c.Counts() {
		c.Of.first.CompareAndSwap(c, nil)
	}
}

// Counts reports whether the request holds so much that its claim must last until it is written.
func (c *Claim) Counts() bool { return c.bytes.Load() > small }

// Release gives everything back.
func (c *Claim) Release() {
	if c.shared != nil {
		c.Unshare()
	}
	c.Return(math.MaxInt)
}
