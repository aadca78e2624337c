package credential

import (
	"bytes"
	"errors"
	"io"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// A body that is not in memory is searched piece by piece. A secret may lie across two pieces, so the
// end of each is searched again with the next.

const (
	// pieceSize is how much of a long text is searched at once, in bytes.
	pieceSize = 32 << 10
	// maxGrowth is how many bytes escapes can make of one, as in %255Cu0041.
	maxGrowth = 12
	// escapeBytes are the bytes that escapes add to a secret.
	escapeBytes = `%\uUx0123456789abcdefABCDEF`
)

var pieces = sync.Pool{New: func() any { return new([pieceSize]byte) }}

// HidingReader passes a text on with "redacted" in place of each secret.
func (m *Mask) HidingReader(text io.Reader) io.Reader {
	return &maskedReader{mask: m, from: text, hide: m.redact}
}

// BlankingReader passes a text on with as many x in place of each secret, so that a stated length stays true.
func (m *Mask) BlankingReader(text io.Reader) io.Reader {
	return &maskedReader{mask: m, from: text, hide: m.blank}
}

// LeaksFrom is Leaks for a text that is read until its first secret.
func (m *Mask) LeaksFrom(text io.Reader) (bool, error) {
	buf, _ := pieces.Get().(*[pieceSize]byte)
	defer pieces.Put(buf)
	for piece := buf[:0]; ; {
		if len(piece) > cap(piece)/2 { // A very long secret must not fill the buffer.
			piece = append(make([]byte, 0, 2*cap(piece)), piece...)
		}
		n, err := text.Read(piece[len(piece):cap(piece)])
		piece = piece[:len(piece)+n]
		switch {
		case m.Leaks(piece):
			return true, nil
		case errors.Is(err, io.EOF):
			return false, nil
		case err != nil:
			return false, err
		}
		piece = append(piece[:0], piece[m.undecidedFrom(piece):]...)
	}
}

// hideInPieces is Hide with bounded memory beside the result.
func (m *Mask) hideInPieces(text []byte) []byte {
	masked := bytes.NewBuffer(make([]byte, 0, len(text)+bytes.MinRead))
	_, _ = masked.ReadFrom(m.HidingReader(bytes.NewReader(text))) // Memory does not fail.
	return masked.Bytes()
}

// blank overwrites the secrets in text.
func (m *Mask) blank(text []byte) []byte {
	for i, isSecret := range m.locate(text) {
		if isSecret {
			text[i] = 'x'
		}
	}
	return text
}

// unfinishedEscape matches the beginning of an escape, or of a surrogate pair, at the end of a text.
var unfinishedEscape = regexp.MustCompile(
	`(%[[:xdigit:]]?|\\x[[:xdigit:]]?|\\U[[:xdigit:]]{0,7}|\\u[dD][89abAB][[:xdigit:]]{2}(\\(u[[:xdigit:]]{0,3})?)?|\\(u[[:xdigit:]]{0,3})?)$`)

// undecidedFrom is the offset from which the end of text may be the beginning of a secret.
func (m *Mask) undecidedFrom(text []byte) int {
	run := len(text)
	for m != nil && run > 0 && len(text)-run < maxGrowth*m.longest && m.inWords[text[run-1]] {
		run--
	}
	if run == len(text) {
		return run
	}
	plain, at := withOffsets(text[run:])
	first := len(plain)
	for range maxEscapes + 1 {
		first = min(first, at[m.wordBegins(plain)])
		if !isEscaped(plain) {
			break
		}
		if escape := unfinishedEscape.FindIndex(plain); escape != nil {
			plain = plain[:escape[0]]
		}
		plain, at = unescapeOnce(plain, at)
	}
	return run + first
}

// wordBegins is the offset of the longest end of plain with which a word begins, or its length.
func (m *Mask) wordBegins(plain []byte) int {
	from := max(len(plain)-m.longest, 0)
	for end := string(plain[from:]); end != ""; end = end[1:] {
		if i, _ := slices.BinarySearch(m.words, end); i < len(m.words) && strings.HasPrefix(m.words[i], end) {
			return len(plain) - len(end)
		}
	}
	return len(plain)
}

// maskedReader holds back only what may be the beginning of a secret, so a complete line or event never waits.
type maskedReader struct {
	mask *Mask
	from io.Reader
	hide func([]byte) []byte

	text  []byte // read, masked and not returned yet
	ready int    // the bytes of text that cannot begin a secret
	err   error  // of from
}

// Read implements io.Reader. The undecided end of a text that breaks off is dropped, since it may be most of a secret.
func (r *maskedReader) Read(p []byte) (int, error) {
	for r.ready == 0 && r.err == nil && len(p) > 0 {
		var n int
		n, r.err = r.from.Read(p[:min(len(p), 2*pieceSize)])
		r.text = append(r.text, p[:n]...)
		if r.mask.Leaks(r.text) {
			r.text = r.hide(r.text)
		}
		r.ready = r.mask.undecidedFrom(r.text)
		if errors.Is(r.err, io.EOF) {
			r.ready = len(r.text)
		}
	}
	n := copy(p, r.text[:r.ready])
	r.text, r.ready = append(r.text[:0], r.text[n:]...), r.ready-n
	if r.ready > 0 {
		return n, nil
	}
	return n, r.err
}
