// Package websocket reads and writes the frames of RFC 6455, for a relay. Libraries are made for
// endpoints: they reply to pings themselves, and hide the body of a refused handshake.
package websocket

import (
	"crypto/sha1" //nolint:gosec // RFC 6455 §4.2.2 prescribes it, and nothing secret depends on it
	"encoding/base64"
	"encoding/binary"
	"strings"
)

// Opcode is the kind of a frame.
type Opcode byte

// The opcodes.
const (
	Continuation Opcode = 0
	Text         Opcode = 1
	Binary       Opcode = 2
	Close        Opcode = 8
	Ping         Opcode = 9
	Pong         Opcode = 10
)

// IsControl reports whether such a frame is no part of a message.
func (o Opcode) IsControl() bool { return o >= Close }

// The close codes that a relay uses (RFC 6455 §7.4.1 and the IANA registry).
const (
	GoingAway     = 1001
	ProtocolError = 1002
	NoStatus      = 1005 // never sent
	Policy        = 1008
	TooBig        = 1009
	InternalError = 1011 // also for a lost upstream: many clients take 1014 for a protocol error
	Restart       = 1012
	TryLater      = 1013
)

// maySend reports whether a close frame may have that code (RFC 6455 §7.4). 1004 is reserved, 1005,
// 1006 and 1015 are for reports within an endpoint, and the rest below 3000 is not assigned.
func maySend(code uint16) bool {
	return (1000 <= code && code <= 1003) || (1007 <= code && code <= 1014) || (3000 <= code && code <= 4999)
}

const (
	finBit, maskBit = 0x80, 0x80
	reservedBits    = 0x70
	maxControl      = 125
)

// Message is a whole message or a control frame, unmasked.
type Message struct {
	Opcode  Opcode
	Payload []byte
	// Fragment is the size of its largest fragment; 0 = it came in one frame. Some endpoints
	// limit frames more than messages.
	Fragment int
}

// Accept is the Sec-WebSocket-Accept for a Sec-WebSocket-Key.
func Accept(key []byte) string {
	sum := sha1.Sum([]byte(string(key) + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"))
	return base64.StdEncoding.EncodeToString(sum[:])
}

// CloseFrame has as much of the reason as fits.
func CloseFrame(code int, reason string) Message {
	if code == NoStatus {
		return Message{Opcode: Close}
	}
	if len(reason) > maxControl-2 {
		reason = strings.ToValidUTF8(reason[:maxControl-2], "")
	}
	return Message{Opcode: Close, Payload: append([]byte{byte(code >> 8), byte(code)}, reason...)}
}

// Status is the content of a close frame.
func (m Message) Status() (code int, reason []byte) {
	if len(m.Payload) < 2 {
		return NoStatus, nil
	}
	return int(binary.BigEndian.Uint16(m.Payload)), m.Payload[2:]
}

// AppendHeader appends that of a frame of n bytes. key is nil for a frame to a client.
func AppendHeader(dst []byte, op Opcode, final bool, n int, key *[4]byte) []byte {
	first, second := byte(op), byte(0)
	if final {
		first |= finBit
	}
	if key != nil {
		second = maskBit
	}
	switch {
	case n < 126:
		dst = append(dst, first, second|byte(n))
	case n < 1<<16:
		dst = binary.BigEndian.AppendUint16(append(dst, first, second|126), uint16(n))
	default:
		dst = binary.BigEndian.AppendUint64(append(dst, first, second|127), uint64(n))
	}
	if key != nil {
		dst = append(dst, key[:]...)
	}
	return dst
}

// Mask masks or unmasks bytes that begin at a multiple of four in their payload.
func Mask(p []byte, key [4]byte) {
	wide := uint64(binary.LittleEndian.Uint32(key[:])) * (1<<32 + 1)
	for ; len(p) >= 8; p = p[8:] {
		binary.LittleEndian.PutUint64(p, binary.LittleEndian.Uint64(p)^wide)
	}
	for i := range p {
		p[i] ^= key[i%4]
	}
}
