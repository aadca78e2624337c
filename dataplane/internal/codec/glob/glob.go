// Package glob compares text with patterns in which "*" is any text. Patterns are immutable
// and safe for simultaneous use; only Compile allocates.
package glob

import (
	"bytes"
	"encoding/binary"
	"strings"
)

// Pattern is a pattern, cut at its stars; nil fits everything.
type Pattern [][]byte

// Compile prepares a pattern. One of stars alone, or of nothing, is nil.
func Compile(pattern string) Pattern {
	if strings.Trim(pattern, "*") == "" {
		return nil
	}
	var p Pattern
	for part := range strings.SplitSeq(pattern, "*") {
		p = append(p, []byte(part))
	}
	return p
}

// Matches reports whether the pattern fits all of a text. The first place for each part is
// enough, so it needs no more time than one search for each.
func (p Pattern) Matches(text []byte) bool {
	if p == nil {
		return true
	}
	first, last := p[0], p[len(p)-1]
	if len(p) == 1 {
		return bytes.Equal(text, first)
	}
	if len(text) < len(first)+len(last) || !bytes.HasPrefix(text, first) || !bytes.HasSuffix(text, last) {
		return false
	}
	text = text[len(first) : len(text)-len(last)]
	for _, part := range p[1 : len(p)-1] {
		at := bytes.Index(text, part)
		if at < 0 {
			return false
		}
		text = text[at+len(part):]
	}
	return true
}

// Pairs are the neighbouring bytes of a text, each pair as one of 64 bits. A text that
// lacks a pair of a pattern cannot fit it: so most patterns are turned down by one
// comparison.
func Pairs(text []byte) (set uint64) {
	for ; len(text) >= 8; text = text[7:] { // eight bytes have seven pairs
		w := binary.LittleEndian.Uint64(text)
		w ^= w>>8 ^ w&0x0707070707070707<<3
		set |= 1 << (w % 64)
		set |= 1 << (w >> 8 % 64)
		set |= 1 << (w >> 16 % 64)
		set |= 1 << (w >> 24 % 64)
		set |= 1 << (w >> 32 % 64)
		set |= 1 << (w >> 40 % 64)
		set |= 1 << (w >> 48 % 64)
	}
	for i := 1; i < len(text); i++ {
		a, b := text[i-1], text[i]
		set |= 1 << ((a ^ b ^ a&7<<3) % 64)
	}
	return set
}

// Pairs are those of all its parts: a text that fits has them.
func (p Pattern) Pairs() (set uint64) {
	for _, part := range p {
		set |= Pairs(part)
	}
	return set
}

// Next is the first of some patterns, from one on, whose pairs are all there; len(wants)
// if there is none.
func Next(wants []uint64, from int, have uint64) int {
	for i := from; i < len(wants); i++ {
		if wants[i]&^have == 0 {
			return i
		}
	}
	return len(wants)
}

// Any are the patterns for texts that are, contain or match one of some words.
func Any(is, has, matches []string) (all []Pattern) {
	for _, text := range is {
		all = append(all, Pattern{[]byte(text)})
	}
	for _, text := range has {
		all = append(all, Pattern{nil, []byte(text), nil})
	}
	for _, text := range matches {
		all = append(all, Compile(text))
	}
	return all
}
