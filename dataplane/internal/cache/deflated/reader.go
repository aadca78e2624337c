package deflated

import (
	"bytes"
	"errors"
	"io"

	"github.com/klauspost/compress/gzip"
)

// Compressing is Compress for a stream. Each piece can be decoded as soon as it is read.
func Compressing(plain io.Reader) io.Reader {
	r := &compressingReader{plain: plain}
	r.writer = gzip.NewWriter(&r.packed)
	return r
}

type compressingReader struct {
	plain  io.Reader
	writer *gzip.Writer
	packed bytes.Buffer // A buffer takes every byte, so writer does not fail.
	err    error        // of plain
}

func (r *compressingReader) Read(p []byte) (int, error) {
	for r.packed.Len() == 0 && r.err == nil && len(p) > 0 {
		var n int
		n, r.err = r.plain.Read(p)
		if n > 0 {
			_, _ = r.writer.Write(p[:n])
			_ = r.writer.Flush()
		}
		if errors.Is(r.err, io.EOF) {
			_ = r.writer.Close()
		}
	}
	if r.packed.Len() == 0 {
		return 0, r.err
	}
	return r.packed.Read(p)
}
