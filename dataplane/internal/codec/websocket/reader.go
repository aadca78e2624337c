package websocket

import (
	"encoding/binary"
	"io"

	"apiproxy.internal/dataplane/internal/sys/memlimit"
)

// Violation is why a socket cannot be read any further.
type Violation struct {
	Code   int
	Reason string
}

func (v *Violation) Error() string { return v.Reason }

// The violations.
var (
	ErrFrame  = &Violation{ProtocolError, "a frame is malformed or out of order"}
	ErrCode   = &Violation{ProtocolError, "a close frame has a code that must not be sent"}
	ErrTooBig = &Violation{TooBig, "a message is larger than websocket.max_message_size"}
	ErrMemory = &Violation{TryLater, "the node has no memory left for large messages"}
)

// A buffer begins at minBuffer bytes, and grows as data arrives, never by an announced length.
// One beyond maxKept is given up when it is empty.
const (
	minBuffer = 1 << 10
	maxKept   = 16 << 10
)

// Reader makes messages of the bytes of one direction.
type Reader struct {
	FromClient bool
	Memory     memlimit.Claim

	buf     []byte // read so far
	next    int    // where its first unparsed frame begins
	need    int    // the size of that frame, if it is known
	partial Message
}

// Unread gives the reader bytes that came with the handshake.
func (r *Reader) Unread(b []byte) { r.buf = append(r.buf, b...) }

// Next returns the next message or control frame, if the buffer has all of it. The payload is
// valid until the next call of any method. most bounds a message, in bytes.
func (r *Reader) Next(most int) (m Message, ok bool, err *Violation) {
	for {
		b := r.buf[r.next:]
		header, length := parseLength(b)
		if header == 0 {
			r.need = 0
			return Message{}, false, nil
		}
		op, final := Opcode(b[0]&0x0f), b[0]&finBit != 0
		switch {
		case b[0]&reservedBits != 0, b[1]&maskBit != 0 != r.FromClient, !r.allows(op, final, b[1]&^maskBit):
			return Message{}, false, ErrFrame
		case !op.IsControl() && length > uint64(max(most-len(r.partial.Payload), 0)):
			return Message{}, false, ErrTooBig
		}
		r.need = header + int(length)
		if len(b) < r.need {
			return Message{}, false, nil
		}
		payload := b[header:r.need:r.need]
		if r.FromClient {
			Mask(payload, [4]byte(b[header-4:header]))
		}
		if op == Close && len(payload) > 0 && !maySend(binary.BigEndian.Uint16(payload)) {
			return Message{}, false, ErrCode
		}
		r.next += r.need
		if final && op != Continuation {
			return Message{Opcode: op, Payload: payload}, true, nil
		}
		if !r.join(op, payload) {
			return Message{}, false, ErrMemory
		}
		if final {
			m, r.partial = r.partial, Message{}
			return m, true, nil
		}
	}
}

// parseLength returns the sizes of a frame's header and payload; 0 if the header is incomplete.
func parseLength(b []byte) (header int, length uint64) {
	if len(b) < 2 {
		return 0, 0
	}
	header, length = 2+int(b[1]>>7)*4, uint64(b[1]&^maskBit)
	switch {
	case length == 126 && len(b) >= header+2:
		return header + 2, uint64(binary.BigEndian.Uint16(b[2:]))
	case length == 127 && len(b) >= header+8:
		return header + 8, binary.BigEndian.Uint64(b[2:])
	case length < 126 && len(b) >= header:
		return header, length
	}
	return 0, 0
}

// allows judges the first two bytes of a frame. A control frame has no extended length.
func (r *Reader) allows(op Opcode, final bool, length byte) bool {
	switch op {
	case Continuation:
		return r.partial.Opcode != Continuation
	case Text, Binary:
		return r.partial.Opcode == Continuation
	case Close, Ping, Pong:
		return final && length <= maxControl && (op != Close || length != 1)
	}
	return false
}

func (r *Reader) join(op Opcode, fragment []byte) bool {
	m := &r.partial
	m.Opcode, m.Payload, m.Fragment = max(m.Opcode, op), append(m.Payload, fragment...), max(m.Fragment, len(fragment))
	return r.claim(cap(r.buf))
}

// claim accounts for a buffer of that size and the fragments so far.
func (r *Reader) claim(size int) bool {
	r.Memory.Release()
	return r.Memory.Of == nil || r.Memory.Take(size+cap(r.partial.Payload))
}

// Fill reads once, after Next has found nothing. Its error is ErrMemory or that of src.
func (r *Reader) Fill(src io.Reader) error {
	rest, size := r.buf[r.next:], cap(r.buf)
	switch {
	case size < minBuffer, size > maxKept && len(rest) < minBuffer && r.need <= minBuffer:
		size = max(minBuffer, 2*len(rest))
	case len(rest) == size:
		size = max(min(2*size, r.need), size+minBuffer)
	case len(r.buf) == size && size < maxKept: // a burst takes fewer reads
		size = min(2*size, maxKept)
	}
	if (size != cap(r.buf) || r.Memory.Counts()) && !r.claim(size) {
		return ErrMemory
	}
	if size != cap(r.buf) {
		r.buf = append(make([]byte, 0, size), rest...)
	} else if r.next > 0 {
		r.buf = append(r.buf[:0], rest...)
	}
	n, err := src.Read(r.buf[len(r.buf):size])
	r.buf, r.next = r.buf[:len(r.buf)+n], 0
	if n > 0 {
		return nil // an error comes again
	}
	return err
}
