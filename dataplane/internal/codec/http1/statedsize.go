package http1

import (
	"encoding/binary"
	"math"
)

// maxDeflateRatio is how many times deflate can shrink a text.
const maxDeflateRatio = 1032

// StatedSize is the plain size that a gzip body states at its end (RFC 1952 §2.3.1). A body of several
// members is larger. It is 0 for other codings, and if the body cannot be that large, as when it was cut short.
func StatedSize(coding, body []byte) int {
	if !EqualFold(coding, "gzip") || len(body) < 4 || body[0] != 0x1f || body[1] != 0x8b {
		return 0
	}
	size := int64(binary.LittleEndian.Uint32(body[len(body)-4:]))
	if size > maxDeflateRatio*int64(len(body)) {
		return 0
	}
	return int(min(size, math.MaxInt32))
}
