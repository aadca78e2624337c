package jsonrpc

import (
	"bytes"
	"slices"
)

// maxName is how much of a text is kept to see whether it is of interest, in bytes.
const maxName = 256

// Names finds the methods that a request body calls, as its bytes pass. It checks
// nothing: what Parse does not take may be a call to the provider all the same. The
// zero value is at the beginning of a body.
type Names struct {
	inside int // the depth within a call: 1, or 2 in a batch; 0 = the body has not begun
	depth  int // of brackets and braces that are open
	ended  bool
	owed   bool // a call has begun, and its method has not come
	found  bool // a call, perhaps without a method

	named, foreign bool // a method has come; a member that no call has

	isName   bool // the next text in a call is the name of a member, not a value
	isMethod bool // the member is the method

	quoted, escaped bool // a text is being read; behind a backslash of it
	kept            bool // it is of interest
	text            []byte
}

// Reset makes n ready for another body and keeps its buffer.
func (n *Names) Reset() { *n = Names{text: n.text[:0]} }

// IsBatch reports whether the body is an array, as far as it has come.
func (n *Names) IsBatch() bool { return n.inside == 2 }

// Found reports whether a call was found.
func (n *Names) Found() bool { return n.found }

// IsMixed reports whether the body has a method, and also a member that no call has.
func (n *Names) IsMixed() bool { return n.named && n.foreign }

// IsCallMember reports whether a call may have a member, in any case of its name.
func IsCallMember(name []byte) bool {
	return slices.ContainsFunc(callMembers, func(member []byte) bool { return len(name) == len(member) && bytes.EqualFold(name, member) })
}

var callMembers = [][]byte{[]byte("jsonrpc"), []byte("id"), methodName, []byte("params")}

// Next reads up to the method of the next call and returns it with what comes behind.
// A call without one has an empty method. It is valid until the next call of Next.
// Without another method in the piece found is false.
func (n *Names) Next(piece []byte) (method, rest []byte, found bool) {
	for i := 0; i < len(piece); i++ {
		if !n.quoted {
			if n.structure(piece[i]) {
				n.found = true
				return nil, piece[i+1:], true
			}
			continue
		}
		if i += n.read(piece[i:]); n.quoted || !n.kept {
			continue
		}
		text := Unescape(n.text)
		switch {
		case n.isName: // as lenient readers compare names
			n.isMethod = bytes.EqualFold(text, methodName)
			n.foreign = n.foreign || !IsCallMember(text)
		case n.isMethod:
			n.isMethod, n.owed, n.found, n.named = false, false, true, true
			return text, piece[i+1:], true
		}
	}
	return nil, nil, false
}

var methodName = []byte("method")

// structure takes a byte outside of texts. It reports the end of a call without a method.
func (n *Names) structure(b byte) (nameless bool) {
	if n.ended || b <= ' ' || b >= 0x7f { // a byte order mark among them
		return false
	}
	if n.inside == 0 {
		n.inside = 1
		if b == '[' {
			n.inside, n.depth = 2, 1
			return false
		}
	}
	between := n.depth < n.inside
	if between && b != ',' && b != ']' {
		n.owed = true
	}
	switch b {
	case '"':
		n.quoted, n.text = true, n.text[:0]
		n.kept = n.depth == n.inside && (n.isName || n.isMethod)
	case '{', '[':
		n.depth++
		n.isName, n.isMethod = b == '{' && n.depth == n.inside, false
	case '}', ']':
		n.depth--
		n.ended = n.depth <= 0
	case ':':
		n.isName = false
	case ',':
		n.isName, n.isMethod = n.depth == n.inside, false
	}
	if nameless = n.owed && (n.ended || between && b == ','); nameless {
		n.owed = false
	}
	return nameless
}

// read takes bytes of a text up to its end, and returns the place of the last one.
func (n *Names) read(piece []byte) int {
	for i, b := range piece {
		switch {
		case n.escaped:
			n.escaped = false
		case b == '"':
			n.quoted = false
			return i
		default:
			n.escaped = b == '\\'
		}
		if n.kept && len(n.text) < maxName {
			n.text = append(n.text, b)
		}
	}
	return len(piece) - 1
}
