package limit

import "sync/atomic"

// Memory bounds the bytes that all requests of a node hold of large responses. Safe for
// simultaneous use.
type Memory struct {
	Size int64
	used atomic.Int64
}

// Used is how many bytes are held.
func (m *Memory) Used() int64 { return m.used.Load() }

// uncounted is what a request may hold without asking; max_in_flight bounds the sum of that.
const uncounted = 128 << 10

// Claim is one request's part of a Memory. The zero value and nil get everything.
type Claim struct {
	Of *Memory
	// Needed says that the response cannot be streamed. The last quarter is kept for those.
	Needed bool
	bytes  atomic.Int64
}

// Take claims n bytes more, or nothing.
func (c *Claim) Take(n int) bool {
	if c == nil || c.Of == nil {
		return true
	}
	after := c.bytes.Add(int64(n))
	more, most := min(after-uncounted, int64(n)), c.Of.Size
	if !c.Needed {
		most -= most / 4
	}
	if more > 0 && c.Of.used.Add(more) > most {
		c.Of.used.Add(-more)
		c.bytes.Add(-int64(n))
		return false
	}
	return true
}

// Counts reports whether the request holds a part of the Memory.
func (c *Claim) Counts() bool { return c.bytes.Load() > uncounted }

// Release gives everything back.
func (c *Claim) Release() {
	if c.bytes.Load() == 0 {
		return
	}
	if counted := c.bytes.Swap(0) - uncounted; counted > 0 {
		c.Of.used.Add(-counted)
	}
}
