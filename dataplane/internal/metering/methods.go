package metering

import (
	"bytes"

	"apiproxy.internal/shared/config"
)

// Most plans price most requests by one catch-all rule. So that usage can still say what was
// expensive, the meter names what that rule has priced: the method of a call, or the shape of a path.

const (
	// maxMethodName bounds a name, in bytes. A longer one is left out.
	maxMethodName = 40
	// maxMethods is how many methods of one batch are named.
	maxMethods = 8
	// namedSegments is how many segments of a path are kept, not counting those up to its version.
	namedSegments = 2
	// maxSegment is the length above which a segment is taken for an identifier.
	maxSegment = 24
)

// methods are the calls of an attempt that a catch-all rule has priced.
type methods struct {
	all  []method
	text []byte // has their names
}

type method struct {
	start, end int // in methods.text
	rule       int
	cost       config.Units
}

func (m *methods) reset() {
	m.all = m.all[:0]
	m.text = m.text[:0]
}

func (m *methods) add(name []byte, rule int, cost config.Units) {
	for i := range m.all {
		known := &m.all[i]
		if bytes.Equal(m.text[known.start:known.end], name) {
			known.cost += cost
			return
		}
	}
	if len(m.all) == maxMethods || len(name) == 0 || len(name) > maxMethodName || !isWord(name, true) {
		return
	}
	m.all = append(m.all, method{start: len(m.text), end: len(m.text) + len(name), rule: rule, cost: cost})
	m.text = append(m.text, name...)
}

// Methods calls each for what a catch-all rule has priced, with its part of what the attempt has cost.
// A name is valid only during that call.
func (m *Meter) Methods(charged config.Units, each func(name []byte, rule int, part config.Units)) {
	if charged == 0 || m.Parts.Rules() == 0 {
		return
	}
	if m.request.Calls {
		for _, call := range m.methods.all {
			part := float64(charged) * float64(call.cost) / float64(max(m.Price[0], 1))
			each(m.methods.text[call.start:call.end], call.rule, config.Units(part))
		}
		return
	}
	rule, _ := m.Parts.Part(0, charged)
	if !m.tariff.Prices.IsCatchAll(rule) {
		return
	}
	m.methods.text = appendPathShape(m.methods.text[:0], m.request.Path)
	if len(m.methods.text) <= maxMethodName {
		each(m.methods.text, rule, charged)
	}
}

// PathShape is the beginning of the request's path, without identifiers.
func (q *Request) PathShape() []byte { return appendPathShape(nil, q.Path) }

// appendPathShape appends the beginning of a path with "*" in place of identifiers, such as
// /v1/wallets/*/portfolio. Only a few plain words remain, so it has nobody's data in it.
func appendPathShape(dst, path []byte) []byte {
	start, words := len(dst), 0
	for segment := range bytes.SplitSeq(path, []byte("/")) {
		switch {
		case len(segment) == 0:
		case words == namedSegments:
			return append(bytes.TrimSuffix(dst, []byte("/*")), "/*"...)
		case isVersion(segment):
			dst = append(append(dst, '/'), segment...)
			words = 0
		case len(segment) > maxSegment || !isWord(segment, false):
			dst = append(dst, "/*"...)
		default:
			dst = append(append(dst, '/'), segment...)
			words++
		}
		if len(dst)-start > maxMethodName {
			break
		}
	}
	if len(dst) == start {
		return append(dst, '/')
	}
	return dst
}

// isVersion recognizes segments such as v3 and v1beta.
func isVersion(segment []byte) bool {
	return len(segment) >= 2 && len(segment) <= len("v1alpha") && segment[0] == 'v' && isDigit(segment[1]) && isWord(segment[2:], false)
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

func isWord(text []byte, withDigits bool) bool {
	for _, c := range text {
		letter := 'a' <= c|0x20 && c|0x20 <= 'z'
		allowed := letter || c == '_' || c == '-' || c == '.' || (withDigits && isDigit(c))
		if !allowed {
			return false
		}
	}
	return true
}
