package cache

import (
	"bytes"
	"encoding/hex"
	"slices"
	"strings"
)

// These characters are escaped by some libraries and not by others. In a path only the comma counts
// as such, because a router may compare the other bytes as they come.
const (
	plainInPath  = ","
	plainInQuery = ",[]:/@$!*'()-._~0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
)

// NormalizeTarget rewrites a path with its query, in place, so that all spellings of it are equal:
// parameters are sorted by name, and needless escapes are resolved. Parameters of one name keep their
// order. The capacity behind target is used as a buffer.
func NormalizeTarget(target []byte) []byte {
	if bytes.IndexByte(target, '%') >= 0 {
		// Resolving its neighbours could complete a broken escape, and unresolved names cannot be sorted.
		if hasBrokenEscape(target) {
			return target
		}
		target = normalizeEscapes(target)
	}
	_, query, _ := bytes.Cut(target, []byte("?"))
	// Some servers also split at a semicolon, so it may hide a second parameter of the same name.
	if bytes.IndexByte(query, '&') < 0 || bytes.IndexByte(query, ';') >= 0 {
		return target
	}
	var room [16][]byte
	parameters := room[:0]
	for rest, more := query, true; more; {
		var parameter []byte
		parameter, rest, more = bytes.Cut(rest, []byte("&"))
		parameters = append(parameters, parameter)
	}
	slices.SortStableFunc(parameters, compareParameters)
	end := len(target)
	for _, parameter := range parameters {
		target = append(append(target, parameter...), '&')
	}
	copy(target[end-len(query):end], target[end:])
	return target[:end]
}

func compareParameters(a, b []byte) int {
	a, _, _ = bytes.Cut(a, []byte("="))
	b, _, _ = bytes.Cut(b, []byte("="))
	return bytes.Compare(a, b)
}

// normalizeEscapes works in place.
func normalizeEscapes(target []byte) []byte {
	const digits = "0123456789ABCDEF"
	plain := plainInPath
	out := target[:0]
	for i := 0; i < len(target); i++ {
		if target[i] == '?' {
			plain = plainInQuery
		}
		c, escaped := escapeAt(target, i)
		switch {
		case !escaped:
			out = append(out, target[i])
			continue
		case strings.IndexByte(plain, c) >= 0:
			out = append(out, c)
		case c == ' ' && plain == plainInQuery:
			out = append(out, '+')
		default:
			out = append(out, '%', digits[c>>4], digits[c&15])
		}
		i += 2
	}
	return out
}

func hasBrokenEscape(text []byte) bool {
	for i, c := range text {
		if _, escaped := escapeAt(text, i); c == '%' && !escaped {
			return true
		}
	}
	return false
}

// escapeAt decodes the percent escape that begins at an offset, if there is one.
func escapeAt(text []byte, i int) (c byte, escaped bool) {
	if text[i] != '%' || i+2 >= len(text) {
		return 0, false
	}
	var decoded [1]byte
	_, err := hex.Decode(decoded[:], text[i+1:i+3])
	return decoded[0], err == nil
}

// AppendUnescaped appends a text with all its percent escapes resolved. A parameter also gets lower case,
// and a plus for each space.
func AppendUnescaped(dst, text []byte, isParameter bool) []byte {
	for i := 0; i < len(text); i++ {
		c, escaped := escapeAt(text, i)
		if escaped {
			i += 2
		} else {
			c = text[i]
		}
		if isParameter && c == ' ' {
			c = '+'
		}
		if isParameter && 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}
		dst = append(dst, c)
	}
	return dst
}
