package signal

import (
	"bufio"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"strings"
	"sync"

	"github.com/klauspost/compress/flate"
	"github.com/klauspost/compress/gzip"
)

// Some servers pad a gzip body or omit its trailer. Clients accept that, and package gzip does not.

var lenientGzips = sync.Pool{New: func() any {
	return &lenientGzip{from: bufio.NewReader(nil), member: flate.NewReader(nil)}
}}

// lenientGzip ends without an error only if it has decoded all that a client could.
type lenientGzip struct {
	from   *bufio.Reader
	header gzip.Reader // reads only the header of each member
	member io.Reader
	sum    uint32 // of the member's text so far
	ended  bool   // The member's trailer is next.
}

func (z *lenientGzip) Reset(r io.Reader) error {
	z.from.Reset(r)
	return z.beginMember()
}

func (z *lenientGzip) Read(p []byte) (int, error) {
	if z.ended {
		if err := z.nextMember(); err != nil {
			return 0, err
		}
	}
	n, err := z.member.Read(p)
	z.sum = crc32.Update(z.sum, crc32.IEEETable, p[:n])
	z.ended = errors.Is(err, io.EOF)
	if z.ended {
		return n, nil
	}
	return n, err
}

func (z *lenientGzip) beginMember() error {
	if err := z.header.Reset(z.from); err != nil {
		return err
	}
	z.sum, z.ended = 0, false
	member, _ := z.member.(flate.Resetter)
	return member.Reset(z.from, nil)
}

// nextMember returns io.EOF if nothing follows but a trailer and padding.
func (z *lenientGzip) nextMember() error {
	const trailerSize, padding = 8, "\x00 \t\r\n"
	trailer, err := z.from.Peek(trailerSize)
	if err != nil {
		return err
	}
	if binary.LittleEndian.Uint32(trailer) != z.sum {
		return gzip.ErrChecksum
	}
	_, _ = z.from.Discard(trailerSize) // They are buffered.
	for {
		next, err := z.from.ReadByte()
		if err != nil {
			return err
		}
		if strings.IndexByte(padding, next) < 0 {
			_ = z.from.UnreadByte() // It follows a read.
			return z.beginMember()
		}
	}
}
