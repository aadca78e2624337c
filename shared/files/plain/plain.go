// Package plain reads texts as people and Windows save them: with a byte-order mark,
// in UTF-16, with blanks and line ends around what was meant. Pure.
package plain

import (
	"bytes"
	"errors"
	"strings"
	"unicode"

	encoding "golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// ErrCutShort is the error of a text that ends within a character.
var ErrCutShort = errors.New("its text ends within a character; save it again")

// Text is data as UTF-8 without a byte-order mark, if it begins with the mark of
// UTF-8 or UTF-16; any other data is returned as it is.
func Text(data []byte) ([]byte, error) {
	text, _, err := transform.Bytes(encoding.BOMOverride(transform.Nop), data)
	if bytes.HasSuffix(text, []byte(string(unicode.ReplacementChar))) {
		return nil, ErrCutShort
	}
	return text, err
}

// Trim takes blanks, line ends and what is invisible away from both ends.
func Trim(s string) string {
	return strings.TrimFunc(s, func(c rune) bool {
		return unicode.IsSpace(c) || c == '\ufeff' || '\u200b' <= c && c <= '\u200f' || c == '\u2060'
	})
}

// Quoted reports whether s has quotes around it, straight or typographic ones.
func Quoted(s string) bool {
	for _, pair := range []string{`""`, "''", "``", "“”", "„“", "‘’", "«»"} {
		first, last := pair[:len(pair)/2], pair[len(pair)/2:]
		if len(s) >= len(pair) && strings.HasPrefix(s, first) && strings.HasSuffix(s, last) {
			return true
		}
	}
	return false
}
