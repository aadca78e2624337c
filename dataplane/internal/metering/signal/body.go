package signal

import (
	"bufio"
	"bytes"
	"compress/flate"
	"compress/zlib"
	"encoding/binary"
	"io"
	"sync"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	"github.com/molecule-man/go-brrr"

	"apiproxy.internal/dataplane/internal/codec/http1"
)

// maxPlain is how long the same body may be without its compression, in bytes.
const maxPlain = 64 << 10

// body is that of an answer as it is compared, read at the first need.
type body struct {
	read   bool
	text   []byte // not compressed
	marked bool   // it may have values that rules want
	plain  bool   // it is no JSON
}

func (b *body) open(a *Answer, marks [][]byte) {
	b.read = true
	if len(a.Body) == 0 || http1.IsEventStream(a.Fields) {
		return
	}
	b.text = a.Body
	if coding, coded := http1.Get(a.Fields, "content-encoding"); coded {
		if http1.StatedSize(coding, a.Body) > maxPlain {
			b.text = nil
			return
		}
		b.text = Decode(coding, a.Body, maxPlain)
	}
	if start := bytes.TrimSpace(b.text); len(start) == 0 || start[0] != '{' && start[0] != '[' {
		b.plain = len(start) > 0
		return
	}
	for _, m := range marks {
		b.marked = bytes.Contains(b.text, m)
		if b.marked {
			return
		}
	}
}

// decoder undoes a content coding.
type decoder interface {
	io.Reader
	Reset(r io.Reader) error
}

type brotli struct{ *brrr.Reader }

func (b brotli) Reset(r io.Reader) error {
	b.Reader.Reset(r)
	return nil
}

// deflate reads the zlib format, and the bare one that some servers send (RFC 9110 §8.4.1.2).
type deflate struct{ io.Reader }

func (d *deflate) Reset(r io.Reader) (err error) {
	buffered := bufio.NewReader(r)
	if head, _ := buffered.Peek(2); len(head) == 2 && head[0]&0x0f == 8 && binary.BigEndian.Uint16(head)%31 == 0 {
		d.Reader, err = zlib.NewReader(buffered)
		return err
	}
	d.Reader = flate.NewReader(buffered)
	return nil
}

var decoders = map[string]*sync.Pool{
	"gzip":    {New: func() any { return new(gzip.Reader) }},
	"deflate": {New: func() any { return new(deflate) }},
	"br":      {New: func() any { return brotli{brrr.NewReader(nil)} }},
	"zstd": {New: func() any {
		d, _ := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true)) // the options are valid
		return d
	}},
}

// Decode is a body without its coding; nil if that is not known, or the body longer than limit.
func Decode(coding, body []byte, limit int) []byte { return DecodeTo(nil, coding, body, limit) }

// DecodeTo is Decode with a buffer, which must not overlap body.
func DecodeTo(buf, coding, body []byte, limit int) []byte {
	text, whole := DecodeStart(buf, coding, body, limit)
	if !whole {
		return nil
	}
	return text
}

// DecodeStart decodes a body until it ends, breaks off or exceeds limit, and reports whether it has
// ended. text is nil if the coding is not known.
func DecodeStart(buf, coding, body []byte, limit int) (text []byte, whole bool) {
	if http1.EqualFold(coding, "identity") {
		return body, true
	}
	known := decodersOf(coding)
	if known == nil {
		return nil, false
	}
	d := known.Get().(decoder)
	defer known.Put(d)
	if d.Reset(bytes.NewReader(body)) != nil {
		return nil, false
	}
	plain := bytes.NewBuffer(buf[:0])
	plain.Grow(min(http1.StatedSize(coding, body), limit) + bytes.MinRead)
	_, err := plain.ReadFrom(io.LimitReader(d, int64(limit)+1))
	return plain.Bytes(), err == nil && plain.Len() <= limit
}
