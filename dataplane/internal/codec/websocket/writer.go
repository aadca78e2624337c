package websocket

import (
	"encoding/binary"
	"io"
	"math/rand/v2"
	"sync"
)

// piece bounds a write, so that a timeout for each write spares a peer that makes progress.
const piece = 32 << 10

var buffers = sync.Pool{New: func() any { return new([]byte) }}

// Writer collects frames until Flush, and holds no buffer after it. After a close frame or an
// error it writes nothing. Safe for simultaneous use.
type Writer struct {
	To       io.Writer
	ToServer bool

	mu     sync.Mutex
	buf    *[]byte
	closed bool
	err    error
}

// Add queues a message, and reports whether the writer still takes any. It blocks while the peer
// does not read what is too much to queue.
func (w *Writer) Add(m Message) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.closed || w.err != nil {
		return false
	}
	w.closed = m.Opcode == Close
	if w.buf == nil {
		w.buf = buffers.Get().(*[]byte)
	}
	op, rest, size := m.Opcode, m.Payload, max(m.Fragment, minBuffer)
	for ; m.Fragment > 0 && len(rest) > size; op, rest = Continuation, rest[size:] {
		w.frame(op, false, rest[:size])
	}
	w.frame(op, true, rest)
	return true
}

func (w *Writer) frame(op Opcode, final bool, payload []byte) {
	var key *[4]byte
	if w.ToServer {
		key = new([4]byte)
		binary.LittleEndian.PutUint32(key[:], rand.Uint32()) //nolint:gosec // ChaCha8, seeded by the system
	}
	*w.buf = AppendHeader(*w.buf, op, final, len(payload), key)
	for len(payload) > 0 {
		n := min(len(payload), piece)
		*w.buf, payload = append(*w.buf, payload[:n]...), payload[n:]
		if key != nil {
			Mask((*w.buf)[len(*w.buf)-n:], *key)
		}
		if len(*w.buf) >= piece {
			w.write()
		}
	}
}

func (w *Writer) write() {
	if w.err == nil && len(*w.buf) > 0 {
		_, w.err = w.To.Write(*w.buf)
	}
	*w.buf = (*w.buf)[:0]
}

// Flush writes what is queued, and returns the first error of any write.
func (w *Writer) Flush() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.buf != nil {
		w.write()
		buffers.Put(w.buf)
		w.buf = nil
	}
	return w.err
}

// Send is Add and Flush, for a frame whose loss the reader of the socket will notice.
func (w *Writer) Send(m Message) {
	w.Add(m)
	_ = w.Flush()
}
