package deflated

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"io"

	"github.com/klauspost/compress/gzip"
)

// Original is a text that is still part of the gzip body in which it arrived. Storing it costs no
// compression, but it has to become a Text before it is served.
type Original []byte

// originalMagic has the reserved bit of magic, for the same reason.
var originalMagic = []byte{0x28, 0xb5, 0x2f, 0xfd, 0x09}

// The header is that of a Text, followed by the offset of the text in the decompressed body.
const originalHeaderSize = headerSize + 2

// AppendOriginal appends a gzip body that has plain at that offset when it is decompressed.
func AppendOriginal(dst, body, plain []byte, offset uint16) []byte {
	dst = appendHeader(dst, originalMagic, plain)
	dst = binary.LittleEndian.AppendUint16(dst, offset)
	return append(dst, body...)
}

// ParseOriginal reports whether stored bytes are an Original.
func ParseOriginal(stored []byte) (Original, bool) {
	return stored, len(stored) >= originalHeaderSize && bytes.HasPrefix(stored, originalMagic)
}

// Len is the length of the plain text.
func (o Original) Len() int { return Text(o).Len() }

// Extract compresses the text by itself, without holding all of it. It reports false if o is damaged.
func (o Original) Extract() (Text, bool) {
	body, err := gzip.NewReader(bytes.NewReader(o[originalHeaderSize:]))
	if err != nil {
		return nil, false
	}
	offset := binary.LittleEndian.Uint16(o[headerSize:])
	if _, err := io.CopyN(io.Discard, body, int64(offset)); err != nil {
		return nil, false
	}
	text := make([]byte, 0, len(o)+len(o)/4)
	text = append(text, magic...)
	text = append(text, o[checksumAt:headerSize]...)
	checksum := crc32.NewIEEE()
	text, length := appendStream(text, io.TeeReader(io.LimitReader(body, int64(o.Len())), checksum))
	return text, length == int64(o.Len()) && checksum.Sum32() == Text(o).checksum()
}
