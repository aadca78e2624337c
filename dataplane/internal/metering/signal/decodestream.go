package signal

import (
	"io"
	"strings"
	"sync"
)

func decodersOf(coding []byte) *sync.Pool {
	return decoders[strings.TrimPrefix(strings.ToLower(string(coding)), "x-")]
}

// CanDecode reports whether the node can undo a content coding.
func CanDecode(coding []byte) bool { return decodersOf(coding) != nil }

// Decoding undoes a coding as the body is read. CanDecode must accept the coding.
func Decoding(coding []byte, body io.Reader) io.Reader {
	pool := decodersOf(coding)
	if pool == decoders["gzip"] {
		pool = &lenientGzips
	}
	return &decodingReader{pool: pool, body: body}
}

// decodingReader begins at the first Read, because a decoder waits for the header of its format.
type decodingReader struct {
	pool    *sync.Pool
	body    io.Reader
	decoder decoder
	err     error
}

func (r *decodingReader) Read(p []byte) (n int, err error) {
	if r.decoder == nil && r.err == nil {
		r.decoder, _ = r.pool.Get().(decoder)
		r.err = r.decoder.Reset(r.body)
	}
	if r.err == nil {
		n, r.err = r.decoder.Read(p)
	}
	if r.err != nil && r.decoder != nil {
		r.pool.Put(r.decoder)
		r.decoder = nil
	}
	return n, r.err
}
