package cache

import (
	"bytes"

	"apiproxy.internal/dataplane/internal/codec/http1"
)

// maxVary bounds the names in the Vary fields of a stored answer.
const maxVary = 32

// variesByAll finds a Vary that no request matches (RFC 9111 §4.1).
func variesByAll(fields []http1.Field) bool {
	n := 0
	for list := (lists{fields: fields, lower: "vary"}); ; n++ {
		name, ok := list.next()
		if !ok {
			return n > maxVary
		}
		if string(name) == "*" {
			return true
		}
	}
}

func names(fields []http1.Field, lower string) bool {
	for list := (lists{fields: fields, lower: "vary"}); ; {
		name, ok := list.next()
		if !ok {
			return false
		}
		if http1.EqualFold(name, lower) {
			return true
		}
	}
}

// appendVariant appends the values that a request has of the fields that the answer
// to it names in Vary, of those that the provider sees.
func (k *Key) appendVariant(dst []byte, answer []http1.Field) []byte {
	start := len(dst)
	for list := (lists{fields: answer, lower: "vary"}); ; {
		name, ok := list.next()
		if !ok {
			return dst
		}
		if !k.Seen.Passes(name) || kindOf(name) == apart || k.servesEveryCoding(name) || inVariant(dst[start:], name) {
			continue
		}
		dst = append(appendLower(dst, name), ':')
		for _, f := range k.Fields {
			switch {
			case !bytes.EqualFold(f.Name, name):
				continue
			case isLoose(name):
				dst = appendPacked(dst, f.Value)
			default:
				dst = append(dst, f.Value...)
			}
			dst = append(dst, '\n')
		}
		dst = append(dst, 0)
	}
}

// VariesBeyond reports whether an answer names in Vary a field that is not in the key
// under which requests wait for each other, so that it may not be for all of them.
func (k *Key) VariesBeyond(answer []http1.Field) bool {
	for list := (lists{fields: answer, lower: "vary"}); ; {
		name, ok := list.next()
		if !ok {
			return false
		}
		if k.Normalize && hasLibraryDefault(name) && k.Seen.Passes(name) {
			return true
		}
		// Who names himself waits for nobody.
		if kind := k.Names.kindOf(name); kind != keyed && kind != apart && k.Seen.Passes(name) {
			return true
		}
	}
}

func inVariant(variant, name []byte) bool {
	for len(variant) > 0 {
		var one []byte
		one, variant, _ = bytes.Cut(variant, []byte{0})
		known, _, _ := bytes.Cut(one, []byte{':'})
		if bytes.EqualFold(known, name) {
			return true
		}
	}
	return false
}

// matchesVariant reports whether a request selects the answer that was stored
// with that variant.
func matchesVariant(variant []byte, request []http1.Field) bool {
	for len(variant) > 0 {
		var one []byte
		one, variant, _ = bytes.Cut(variant, []byte{0})
		name, values, _ := bytes.Cut(one, []byte{':'})
		loose := isLoose(name)
		for _, f := range request {
			if !bytes.EqualFold(f.Name, name) {
				continue
			}
			var ok bool
			if values, ok = cutValue(values, f.Value, loose); !ok {
				return false
			}
		}
		if len(values) > 0 {
			return false
		}
	}
	return true
}

// cutValue cuts the value of a request off the stored ones.
func cutValue(values, value []byte, loose bool) (rest []byte, ok bool) {
	if !loose {
		rest, ok = bytes.CutPrefix(values, value)
	} else {
		rest, ok = cutPacked(values, value)
	}
	return bytes.TrimPrefix(rest, []byte{'\n'}), ok && len(rest) > 0 && rest[0] == '\n'
}

// isLoose reports whether a field is a list in which neither case nor white space means
// anything (RFC 9110 §12.5).
func isLoose(name []byte) bool {
	return among(name, ignored, "accept-encoding", "accept-language", "accept-charset") == ignored
}

// cutPacked cuts what appendPacked makes of value.
func cutPacked(values, value []byte) (rest []byte, ok bool) {
	for _, c := range value {
		switch {
		case c == ' ', c == '\t':
			continue
		case 'A' <= c && c <= 'Z':
			c += 'a' - 'A'
		}
		if len(values) == 0 || values[0] != c {
			return values, false
		}
		values = values[1:]
	}
	return values, true
}

func appendPacked(dst, value []byte) []byte {
	start := len(dst)
	dst = appendLower(dst, value)
	packed := dst[:start]
	for _, c := range dst[start:] {
		if c != ' ' && c != '\t' {
			packed = append(packed, c)
		}
	}
	return packed
}

// lists walks the elements of all fields of one name, which are one
// comma-separated list (RFC 9110 §5.3). Empty elements do not count.
type lists struct {
	fields []http1.Field
	lower  string
	list   []byte
}

func (l *lists) next() ([]byte, bool) {
	for {
		for len(l.list) > 0 {
			var item []byte
			if item, l.list = http1.NextItem(l.list); len(item) > 0 {
				return item, true
			}
		}
		if len(l.fields) == 0 {
			return nil, false
		}
		if f := l.fields[0]; http1.EqualFold(f.Name, l.lower) {
			l.list = f.Value
		}
		l.fields = l.fields[1:]
	}
}
