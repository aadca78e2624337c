package memlimit

import "sync"

// Form names bytes that are the same for every request.
type Form struct {
	Entry uint64 // of the store
	Name  string // how the bytes are derived from the entry; empty = they are its body
}

// sharedBytes are counted once, for as long as any request holds them.
type sharedBytes struct {
	form    Form
	holders int // guarded by Memory.mu
	filling sync.Once
	bytes   []byte
	size    int64 // as counted
	isLarge bool  // it also counts against Memory.Size
}

// spareBytes saves the allocation for an entry that is read by one request at a time.
var spareBytes = sync.Pool{New: func() any { return new(sharedBytes) }}

// maxSpare is the size up to which a spare buffer is used for much smaller contents.
const maxSpare = 512 << 10

// Share returns the bytes of a form, which must not be written to. If no request holds them, fill
// appends about size bytes to an empty buffer. Share returns nil if they do not fit, or fill returns nil.
// An optional form has a substitute, and so gets no more room than a response that can be streamed.
//
// A claim holds one form: a success ends the use of the previous one.
func (c *Claim) Share(form Form, size int, optional bool, fill func(empty []byte) []byte) []byte {
	m := c.Of
	if m == nil {
		return fill(nil)
	}
	s := m.join(form, int64(size), optional, optional || (c.shared != nil && c.shared.isLarge))
	if s == nil {
		return nil
	}
	previous := c.shared
	defer func() { m.leave(previous) }()
	c.shared = s // Release finds it even after a panic.
	s.filling.Do(func() {
		empty := s.bytes[:0]
		s.bytes = nil
		if cap(empty) > max(maxSpare, size+size/4) {
			empty = nil
		}
		s.bytes = fill(empty)
		m.resize(s, int64(cap(s.bytes)))
	})
	if s.bytes == nil {
		c.shared, previous = previous, s
	}
	return s.bytes
}

// Unshare ends the use of the bytes from Share.
func (c *Claim) Unshare() {
	c.Of.leave(c.shared)
	c.shared = nil
}

func (m *Memory) join(form Form, size int64, optional, isLarge bool) *sharedBytes {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := m.shared[form]
	if s == nil {
		if !m.Fits(int(size)) || (optional && !m.allows(size, false)) {
			m.Denials.Add(1)
			return nil
		}
		if m.shared == nil {
			m.shared = map[Form]*sharedBytes{}
		}
		s, _ = spareBytes.Get().(*sharedBytes)
		*s = sharedBytes{form: form, bytes: s.bytes, isLarge: isLarge}
		m.shared[form] = s
		m.resize(s, size)
	}
	s.holders++
	return s
}

func (m *Memory) leave(s *sharedBytes) {
	if s == nil {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	s.holders--
	if s.holders == 0 {
		delete(m.shared, s.form)
		m.resize(s, 0)
		spareBytes.Put(s)
	}
}

func (m *Memory) resize(s *sharedBytes, size int64) {
	m.claimed.Add(size - s.size)
	if s.isLarge {
		m.large.Add(size - s.size)
	}
	s.size = size
}
