package jsonrpc

import "iter"

// Whole returns the JSON value that a text consists of, without the space around it. It is nil if
// the text is anything else.
func Whole(text []byte) []byte {
	v, rest, err := value(text)
	if err != nil || len(skipSpace(rest)) > 0 {
		return nil
	}
	return v
}

// Members yields the names, without their quotes, and the values of a valid object as they are written.
func Members(object []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(name, v []byte) bool) {
		for inside := inner(object); ; {
			name, v, rest, ok := member(inside)
			if !ok || !yield(name, v) {
				return
			}
			inside = rest
		}
	}
}
