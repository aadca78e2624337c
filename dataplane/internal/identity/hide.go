package identity

import (
	"bytes"
	"slices"

	"apiproxy.internal/shared/config"
)

var prefix = []byte(config.TokenPrefix)

// generated is the first thing in text that has the form of a generated token, or nil.
func generated(text []byte) []byte {
	for len(text) >= config.TokenLength && bytes.IndexByte(text, '_') >= 0 { // the prefix has one, and most texts do not
		i := bytes.Index(text, prefix)
		if i < 0 {
			break
		}
		end := i + len(prefix)
		for end < len(text) && end-i < config.TokenLength && isDigit32(text[end]) {
			end++
		}
		if end-i == config.TokenLength {
			return text[i:end]
		}
		text = text[end:]
	}
	return nil
}

func isDigit32(c byte) bool { return ('A' <= c && c <= 'Z') || ('2' <= c && c <= '7') }

// Leaks reports whether text holds a generated token.
func Leaks(text []byte) bool { return generated(text) != nil }

// Hide returns text with "redacted" in place of each generated token, or text itself. A node
// has only their hashes, so it goes by their form.
func Hide(text []byte) []byte {
	var hidden []byte
	for token := generated(text); token != nil; token = generated(text) {
		before, after, _ := bytes.Cut(text, token)
		hidden, text = append(append(hidden, before...), "redacted"...), after
	}
	if hidden == nil {
		return text
	}
	return slices.Concat(hidden, text)
}
