package access

import (
	"errors"
	"fmt"
	"iter"
	"strconv"
	"strings"

	"apiproxy.internal/dataplane/internal/codec/jsonrpc"
	"apiproxy.internal/dataplane/internal/sys/memlimit"
)

var errNoObject = errors.New("it is not a JSON object or a list of them")

// documents yields the object that a body is, or each one of its array, and which of the two it is.
// It yields nil for anything else. A body without any counts as one empty object.
func documents(body []byte) iter.Seq2[[]byte, bool] {
	object := func(v []byte) []byte {
		if len(v) == 0 || v[0] != '{' {
			return nil
		}
		return v
	}
	return func(yield func(text []byte, inBatch bool) bool) {
		whole, isBatch := jsonrpc.Whole(body), false
		jsonrpc.Elements(whole, func(v []byte) bool {
			isBatch = true
			return yield(object(v), true)
		})
		switch {
		case isBatch:
		case len(body) == 0, len(whole) > 0 && whole[0] == '[':
			yield([]byte("{}"), false)
		default:
			yield(object(whole), false)
		}
	}
}

// document is a valid JSON object.
type document struct {
	text []byte
	// found has the values that were looked up, because many rules ask for the same one.
	found  []value
	copies *memlimit.Claim
}

// hasForeignMember reports whether the document has a member that no JSON-RPC call has.
func (d *document) hasForeignMember() bool {
	for name := range jsonrpc.Members(d.text) {
		if !jsonrpc.IsCallMember(name) {
			return true
		}
	}
	return false
}

// value is what a document has at a path.
type value struct {
	path   string
	exists bool
	// text is a string without quotes and escapes, or any other value as it is written.
	text string
	// number is the plain form of a number, such as 1 for 1.0 and 10e-1.
	number string
	// err says why upstreams may disagree about the value.
	err error
}

// at looks up a path such as "reasoning.effort". A null is no value.
func (d *document) at(path string) value {
	for _, v := range d.found {
		if v.path == path {
			return v
		}
	}
	v := find(d.text, path, d.copies)
	v.path = path
	d.found = append(d.found, v)
	return v
}

// copiesOfValue is how often a value is copied while it is decoded, folded and compared.
const copiesOfValue = 5

func find(text []byte, path string, copies *memlimit.Claim) value {
	for name := range strings.SplitSeq(path, ".") {
		if text[0] == '[' {
			return value{err: fmt.Errorf("the JSON path %s passes through an array", path)}
		}
		if text[0] != '{' {
			return value{}
		}
		var ok bool
		text, ok = onlyMember(text, name)
		if !ok {
			return value{err: fmt.Errorf("the member %s is repeated or spelled differently; send it once, with this name", name)}
		}
		if text == nil {
			return value{}
		}
	}
	switch text[0] {
	case 'n':
		return value{}
	case '{', '[':
		return value{err: fmt.Errorf("%s is an object or a list, and not a single value", path)}
	}
	if !claim(copies, copiesOfValue*len(text)) {
		return value{err: errNoMemory}
	}
	if text[0] == '"' {
		plain := string(jsonrpc.Unescape(text[1 : len(text)-1]))
		if strings.IndexByte(plain, 0) >= 0 { // Upstreams in C end the text there.
			return value{err: fmt.Errorf("%s has a NUL character", path)}
		}
		return value{exists: true, text: plain}
	}
	v := value{exists: true, text: string(text)}
	n, err := strconv.ParseFloat(v.text, 64)
	if err == nil && strings.ContainsAny(v.text, ".eE") {
		v.number = strconv.FormatFloat(n, 'f', -1, 64)
	}
	return v
}

// onlyMember returns the value of a member, or nil. It reports false if the object has the name
// twice, or in a spelling that only some upstreams take for it: Go ignores case, and Protocol
// Buffers accept maxTokens for max_tokens.
func onlyMember(object []byte, name string) (found []byte, ok bool) {
	loose := strings.ReplaceAll(name, "_", "")
	for written, v := range jsonrpc.Members(object) {
		if len(written) > maxUnclaimed { // No API has such a name, and decoding would copy it.
			return nil, false
		}
		plain := string(jsonrpc.Unescape(written))
		beforeNUL, _, _ := strings.Cut(plain, "\x00")
		if !strings.EqualFold(strings.ReplaceAll(beforeNUL, "_", ""), loose) {
			continue
		}
		if found != nil || plain != name {
			return nil, false
		}
		found = v
	}
	return found, true
}
