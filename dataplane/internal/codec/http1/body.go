package http1

import (
	"bufio"
	"errors"
	"io"
)

// ErrChunk is a violation of the chunked coding (RFC 9112 §7.1).
var ErrChunk = errors.New("http1: malformed chunked body")

// maxChunkLine bounds a chunk-size line with its extensions, and maxTrailer the
// trailer section, in bytes.
const (
	maxChunkLine = 4 << 10
	maxTrailer   = 16 << 10
)

// Body reads one body to its exact end and no further, so that the connection below
// can serve the next request. Trailers are read and dropped. It is reused: Reset or
// ResetRequest prepares it for a message and must come first. Not safe for simultaneous
// use.
type Body struct {
	br     *bufio.Reader
	kind   BodyKind
	strict bool  // of a request
	left   int64 // bytes to the end of the body (Fixed) or of the chunk (Chunked)
	open   bool  // inside a chunk whose closing CRLF has not been read
	err    error // sticky; io.EOF after the clean end
}

// ResetRequest prepares b for the chunked body of a request, which is held to the
// letter of RFC 9112 §7.1.
func (b *Body) ResetRequest(br *bufio.Reader) {
	*b = Body{br: br, kind: Chunked, strict: true}
}

// Reset prepares b for the body that follows head r on br.
func (b *Body) Reset(br *bufio.Reader, r *Response) {
	*b = Body{br: br, kind: r.Body, left: r.Length}
	if r.Body == NoBody || r.Body == Fixed && r.Length == 0 {
		b.err = io.EOF
	}
}

// Done reports that the body was read to its end as the framing announced it.
func (b *Body) Done() bool { return b.err == io.EOF }

// Read implements io.Reader. A body that ends early is io.ErrUnexpectedEOF,
// never io.EOF, so a truncated answer cannot pass for a complete one.
func (b *Body) Read(p []byte) (int, error) {
	if b.err != nil {
		return 0, b.err
	}
	if len(p) == 0 {
		return 0, nil
	}
	var n int
	n, b.err = b.read(p)
	return n, b.err
}

func (b *Body) read(p []byte) (int, error) {
	if b.kind == UntilClose {
		return b.br.Read(p)
	}
	if b.kind == Chunked && b.left == 0 {
		if err := b.nextChunk(); err != nil {
			return 0, err
		}
	}
	if int64(len(p)) > b.left {
		p = p[:b.left]
	}
	n, err := b.br.Read(p)
	b.left -= int64(n)
	switch {
	case b.left == 0 && b.kind == Fixed:
		return n, io.EOF // whatever came with the last byte
	case err == io.EOF:
		return n, io.ErrUnexpectedEOF
	}
	return n, err
}

// nextChunk reads up to the data of the next chunk; io.EOF after the last one.
func (b *Body) nextChunk() error {
	if b.open {
		if err := b.readCRLF(); err != nil {
			return err
		}
		b.open = false
	}
	line, err := b.readLine(maxChunkLine)
	if err != nil {
		return err
	}
	size, ext, err := parseChunkSize(line)
	if err != nil {
		return err
	}
	if !b.allows(ext) {
		return ErrChunk
	}
	if size == 0 {
		return b.skipTrailer()
	}
	b.left, b.open = size, true
	return nil
}

func (b *Body) skipTrailer() error {
	for room := maxTrailer; room > 0; {
		line, err := b.readLine(room)
		if err != nil {
			return err
		}
		if len(line) == 0 {
			return io.EOF
		}
		f, err := parseField(line)
		if err != nil && !b.strict {
			_, err = repairField(line)
		}
		if err != nil {
			return err
		}
		if b.strict && !mayTrail(f.Name) {
			return ErrChunk
		}
		room -= len(line)
	}
	return ErrChunk
}

// mayTrail refuses fields that say where a message ends or goes, or whose it is: they
// are not allowed in a trailer (RFC 9110 §6.5.1), and mislead whoever merges trailers
// into the head.
func mayTrail(name []byte) bool {
	const forwarded = "x-forwarded-"
	return !isFraming(name) && !EqualFold(name, "trailer") && !EqualFold(name, "host") && !EqualFold(name, "authorization") &&
		!(len(name) > len(forwarded) && EqualFold(name[:len(forwarded)], forwarded))
}

// readLine returns a line without its CRLF, valid until the next read.
func (b *Body) readLine(limit int) ([]byte, error) {
	line, err := b.br.ReadSlice('\n')
	switch {
	case err == io.EOF:
		return nil, io.ErrUnexpectedEOF
	case errors.Is(err, bufio.ErrBufferFull):
		return nil, ErrChunk
	case err != nil:
		return nil, err
	}
	n := len(line)
	if n < 2 || n > limit || line[n-2] != '\r' {
		return nil, ErrChunk
	}
	return line[:n-2], nil
}

func (b *Body) readCRLF() error {
	line, err := b.readLine(2)
	if err == nil && len(line) != 0 {
		err = ErrChunk
	}
	return err
}

// parseChunkSize reads `1*HEXDIG` and returns what follows it. Sizes from 2^60 on are
// refused, long before they could overflow.
func parseChunkSize(line []byte) (size int64, ext []byte, err error) {
	i := 0
	for ; i < len(line); i++ {
		d := hexDigit(line[i])
		if d < 0 {
			break
		}
		if size >= 1<<56 {
			return 0, nil, ErrChunk
		}
		size = size<<4 | int64(d)
	}
	if i == 0 || i > 16 {
		return 0, nil, ErrChunk
	}
	return size, line[i:], nil
}

// allows accepts what may follow a chunk's size: extensions. In a response they may
// hold anything but a break, or be blanks alone: some pad their sizes.
func (b *Body) allows(ext []byte) bool {
	if b.strict {
		return areExtensions(ext)
	}
	ext = trimOWS(ext)
	return (len(ext) == 0 || ext[0] == ';') && !hasBreak(ext)
}

// areExtensions accepts `*( BWS ";" BWS token [ BWS "=" BWS ( token / quoted-string ) ] )`
// (RFC 9112 §7.1.1).
func areExtensions(b []byte) bool {
	for len(b) > 0 {
		if b = trimStart(b); len(b) == 0 || b[0] != ';' {
			return false
		}
		var ok bool
		if b, ok = cutToken(trimStart(b[1:])); !ok {
			return false
		}
		value := trimStart(b)
		if len(value) == 0 || value[0] != '=' {
			continue
		}
		if value = trimStart(value[1:]); len(value) > 0 && value[0] == '"' {
			b, ok = cutQuoted(value[1:])
		} else {
			b, ok = cutToken(value)
		}
		if !ok {
			return false
		}
	}
	return true
}

func cutToken(b []byte) (rest []byte, ok bool) {
	n := 0
	for n < len(b) && tokenByte[b[n]] {
		n++
	}
	return b[n:], n > 0
}

// cutQuoted cuts behind the closing quote (RFC 9110 §5.6.4).
func cutQuoted(b []byte) (rest []byte, ok bool) {
	for i := 0; i < len(b); i++ {
		switch {
		case b[i] == '"':
			return b[i+1:], true
		case isControl(b[i]):
			return nil, false
		case b[i] == '\\':
			if i++; i == len(b) || isControl(b[i]) {
				return nil, false
			}
		}
	}
	return nil, false
}

func hexDigit(c byte) int {
	switch {
	case '0' <= c && c <= '9':
		return int(c - '0')
	case 'a' <= c && c <= 'f':
		return int(c-'a') + 10
	case 'A' <= c && c <= 'F':
		return int(c-'A') + 10
	}
	return -1
}

// ReadUpTo reads to the end of r, or until n bytes are there.
func ReadUpTo(r io.Reader, dst []byte, n int) ([]byte, error) {
	for len(dst) < n {
		if len(dst) == cap(dst) {
			dst = append(dst, 0)[:len(dst)]
		}
		m, err := r.Read(dst[len(dst):min(cap(dst), n)])
		dst = dst[:len(dst)+m]
		if err == io.EOF {
			break
		}
		if err != nil {
			return dst, err
		}
	}
	return dst, nil
}
