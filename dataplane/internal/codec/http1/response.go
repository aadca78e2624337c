package http1

import (
	"bufio"
	"errors"
	"io"
)

// Errors of a response head.
var (
	ErrStatusLine   = errors.New("http1: malformed status line")
	ErrHeadTooLarge = errors.New("http1: response headers are too large")
	ErrTooMany1xx   = errors.New("http1: too many interim responses")
	ErrUpgrade      = errors.New("http1: upstream switched protocols without an Upgrade request")
)

// MaxHead bounds a response head in bytes, maxInterim the 1xx responses before
// the final one.
const (
	MaxHead    = 64 << 10
	maxInterim = 16
)

// BodyKind says how the end of a body is found (RFC 9112 §6.3).
type BodyKind uint8

// The kinds of body framing.
const (
	NoBody BodyKind = iota
	Fixed
	Chunked
	UntilClose
)

// Response is a parsed response head. It is reused: Read overwrites it, and its
// slices are valid until the next Read.
type Response struct {
	Status    int
	Fields    []Field
	Body      BodyKind
	Length    int64 // bytes, for Fixed
	KeepAlive bool  // the connection may serve another request after the body

	raw           []byte
	interim       int  // 1xx responses since the last final one
	bareLF        bool // its lines end in LF alone
	paddedFraming bool // a field of the framing had a blank before its colon
}

// Read reads the next response head from br. After an interim one, whose Status is
// below 200, it is to be called again. 100, which answers an expectation that the node
// keeps to itself, is dropped; 101 is ErrUpgrade, with its head read.
// isHead tells that the request was HEAD, whose answer has no body. The error is
// io.EOF if the connection ended before a head began.
func (r *Response) Read(br *bufio.Reader, isHead bool) error {
	for {
		err := r.readHead(br, isHead)
		switch {
		case err != nil || r.Status >= 200:
		case r.Status == 101:
			err = ErrUpgrade
		case r.interim == maxInterim:
			err = ErrTooMany1xx
		default:
			if r.interim++; r.Status == 100 {
				continue
			}
			return nil
		}
		r.interim = 0
		return err
	}
}

// readHead reads one head. Each line is judged as soon as it is complete: a peer
// that does not speak HTTP may be waiting for us while we wait for it.
func (r *Response) readHead(br *bufio.Reader, isHead bool) error {
	r.raw = r.raw[:0]
	line, err := r.readLine(br)
	if err == nil && len(line) == 0 { // left over from the answer before, if it means anything
		line, err = r.readLine(br)
	}
	if err != nil {
		return err
	}
	minor, status, err := parseStatusLine(line)
	if err != nil {
		return err
	}
	fields, field := len(r.raw), -1 // where all fields begin, and the last one
	for len(line) > 0 {
		start := len(r.raw)
		if line, err = r.readLine(br); err != nil {
			return err
		}
		if len(line) > 0 && isBlank(line[0]) {
			if err = r.unfold(field, start); err != nil {
				return err
			}
			continue
		}
		field = start
	}
	r.Status = status
	if err = r.parseFields(fields); err != nil {
		return err
	}
	return r.frame(minor, isHead)
}

// readLine appends the next line to raw and returns it without its end: CRLF, or LF
// alone if the first line of the head ends so (RFC 9112 §2.2). Where lines end in
// both ways, one LF may be part of a value that the upstream was made to repeat.
func (r *Response) readLine(br *bufio.Reader) ([]byte, error) {
	start := len(r.raw)
	for {
		part, err := br.ReadSlice('\n')
		r.raw = append(r.raw, part...)
		switch {
		case len(r.raw) > MaxHead:
			return nil, ErrHeadTooLarge
		case errors.Is(err, bufio.ErrBufferFull):
			continue
		case err == io.EOF && len(r.raw) > 0:
			return nil, io.ErrUnexpectedEOF
		case err != nil:
			return nil, err
		}
		end := len(r.raw) - len("\n")
		crlf := end > start && r.raw[end-1] == '\r'
		if start == 0 {
			r.bareLF = !crlf
		}
		if crlf == r.bareLF {
			return nil, ErrLineEnd
		}
		if crlf {
			end--
		}
		return r.raw[start:end], nil
	}
}

// parseStatusLine accepts `HTTP/1.x SP 3DIGIT [SP reason]` (RFC 9112 §4), with more
// blanks between, which nobody reads differently, and any reason, which nobody reads.
// A minor version from 1 on is 1 (RFC 9110 §2.5).
func parseStatusLine(line []byte) (minor byte, status int, err error) {
	if len(line) < 12 || string(line[:7]) != "HTTP/1." || line[7] < '0' || line[7] > '9' || !isBlank(line[8]) || hasBreak(line) {
		return 0, 0, ErrStatusLine
	}
	minor = min(line[7]-'0', 1)
	rest := trimStart(line[8:])
	if len(rest) < 3 || len(rest) > 3 && !isBlank(rest[3]) {
		return 0, 0, ErrStatusLine
	}
	for _, c := range rest[:3] {
		if c < '0' || c > '9' {
			return 0, 0, ErrStatusLine
		}
		status = status*10 + int(c-'0')
	}
	if status < 100 {
		return 0, 0, ErrStatusLine
	}
	return minor, status, nil
}

// frame decides how the body ends and whether the connection lives on
// (RFC 9112 §6.3, §9.3).
func (r *Response) frame(minor byte, isHead bool) error {
	f, err := parseFraming(minor, r.Fields, parseLengths)
	if err != nil {
		return err
	}
	r.Length = 0
	// Some do not read framing with a blank before its colon. Should one of them be on
	// the way, the next answer must not be where he sees the end of this one.
	r.KeepAlive = minor == 1 && !f.close && !r.paddedFraming
	switch {
	case isHead || r.Status < 200 || r.Status == 204 || r.Status == 304:
		r.Body = NoBody
		// HEAD and 304 tell of the body that a GET would have had (RFC 9110 §8.6). The
		// others must not tell of one: who does may send it, and it would be read as
		// the answer to the next request.
		if (r.Status < 200 || r.Status == 204) && (f.chunked || f.length > 0) {
			r.KeepAlive = false
		}
	case f.chunked:
		r.Body = Chunked
	case f.hasLength:
		r.Body, r.Length = Fixed, f.length
	default:
		r.Body, r.KeepAlive = UntilClose, false
	}
	return nil
}
