package jsonrpc

import (
	"bytes"
	"slices"
	"unicode/utf8"
)

// MayBeRespelled reports whether a provider may respond with another spelling of an id, such as 1 for 1.0.
func MayBeRespelled(id []byte) bool {
	if id[0] == '"' {
		return slices.Contains(id, '\\') || !utf8.Valid(id)
	}
	return bytes.ContainsAny(id, ".eE") || string(id) == "-0"
}

// HidesID reports whether a provider may find another id in a call or batch than the first member
// "id". Go's parser, for one, takes the last such member, in any case and with escapes.
func HidesID(message []byte) (hides bool) {
	whole := Whole(message)
	if whole == nil { // A lenient parser may still find a call, but not in a heartbeat such as "ping".
		return slices.Contains(message, '{')
	}
	if whole[0] != '[' {
		return callHidesID(whole)
	}
	Elements(message, func(call []byte) bool {
		hides = callHidesID(call)
		return !hides
	})
	return hides
}

func callHidesID(call []byte) bool {
	if call[0] != '{' {
		return false
	}
	hasID := false
	for name := range Members(call) {
		switch {
		case string(name) == "id" && !hasID:
			hasID = true
		case bytes.EqualFold(name, []byte("id")), slices.Contains(name, '\\'):
			return true
		}
	}
	return false
}
