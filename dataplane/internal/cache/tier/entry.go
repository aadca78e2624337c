package tier

import (
	"encoding/binary"
	"errors"
	"hash/crc32"

	"github.com/klauspost/compress/s2"
)

// Entry is an answer as one node gives it to the others. Instants are unix nanoseconds:
// the clocks of the nodes' machines have to agree to a second.
type Entry struct {
	Origin string // scheme, host and base path of the provider
	Purge  string // the last purge that the node knew when it asked, see Purges
	Change uint64 // the last change of the resource that it knew; 0 = none

	Stored int64 // when the answer was received or last confirmed
	Until  int64 // the last moment at which it may be of use

	Key      []byte // as in the node's own store
	Resource int    // how many bytes of Key name the resource
	Head     []byte // see cache.AppendHead; its instant is that of the node that wrote it
	Body     []byte

	// EndsClaim says that the request shares nothing else, so that its claim ends with this
	// write. It is not encoded.
	EndsClaim bool
	// Deflated says that Body is compressed, and had no secret before that. It is not encoded.
	Deflated bool
}

// An entry is written as
//
//	 0  format    1  flags    4  checksum of all that follows
//	 8  Stored   16  Until   24  Change
//	32  lengths of Origin, Purge and Resource, two bytes each but for the last with four
//	40  lengths of Key, Head and Body as it is written, four bytes each
//	52  Origin, Purge, Key, Head, Body
const (
	format     = 1
	fixedPart  = 52
	compressed = 1
)

// worthwhile is from how many bytes on a body is compressed, if that makes it a quarter
// smaller at least.
const worthwhile = 4 << 10

var (
	little = binary.LittleEndian
	table  = crc32.MakeTable(crc32.Castagnoli)
)

// ErrForeign is the error of Decode: what was read is no whole entry of this format.
var ErrForeign = errors.New("invalid cache entry format")

// Encode writes an entry.
func (e *Entry) Encode() []byte {
	body, flags := e.Body, byte(0)
	if len(body) >= worthwhile && !e.Deflated {
		if small := s2.Encode(nil, body); len(small) <= len(body)-len(body)/4 {
			body, flags = small, compressed
		}
	}
	b := make([]byte, fixedPart, fixedPart+len(e.Origin)+len(e.Purge)+len(e.Key)+len(e.Head)+len(body))
	b[0], b[1] = format, flags
	little.PutUint64(b[8:], uint64(e.Stored))
	little.PutUint64(b[16:], uint64(e.Until))
	little.PutUint64(b[24:], e.Change)
	little.PutUint16(b[32:], uint16(len(e.Origin)))
	little.PutUint16(b[34:], uint16(len(e.Purge)))
	little.PutUint32(b[36:], uint32(e.Resource))
	little.PutUint32(b[40:], uint32(len(e.Key)))
	little.PutUint32(b[44:], uint32(len(e.Head)))
	little.PutUint32(b[48:], uint32(len(body)))
	b = append(append(b, e.Origin...), e.Purge...)
	b = append(append(append(b, e.Key...), e.Head...), body...)
	little.PutUint32(b[4:], checksum(b))
	return b
}

func checksum(b []byte) uint32 { return crc32.Checksum(b[8:], table) }

// Decode reads an entry whose body has maxBody bytes at most. Its slices point into b,
// unless the body was compressed. It never panics.
func Decode(b []byte, maxBody int64) (e Entry, err error) {
	if len(b) < fixedPart || b[0] != format || little.Uint32(b[4:]) != checksum(b) {
		return e, ErrForeign
	}
	rest, ok := b[fixedPart:], true
	cut := func(n int) []byte {
		if n > len(rest) {
			n, ok = 0, false
		}
		part := rest[:n:n]
		rest = rest[n:]
		return part
	}
	e = Entry{
		Stored: int64(little.Uint64(b[8:])), Until: int64(little.Uint64(b[16:])), Change: little.Uint64(b[24:]),
		Origin: string(cut(int(little.Uint16(b[32:])))), Purge: string(cut(int(little.Uint16(b[34:])))), Resource: int(little.Uint32(b[36:])),
		Key: cut(int(little.Uint32(b[40:]))), Head: cut(int(little.Uint32(b[44:]))), Body: cut(int(little.Uint32(b[48:]))),
	}
	if !ok || len(rest) > 0 || e.Resource > len(e.Key) {
		return Entry{}, ErrForeign
	}
	if b[1]&compressed != 0 {
		if n, err := s2.DecodedLen(e.Body); err != nil || int64(n) > maxBody {
			return Entry{}, ErrForeign
		}
		if e.Body, err = s2.Decode(nil, e.Body); err != nil {
			return Entry{}, ErrForeign
		}
	}
	if int64(len(e.Body)) > maxBody {
		return Entry{}, ErrForeign
	}
	return e, nil
}
