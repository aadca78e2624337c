package jsonrpc

import (
	"bytes"
	"slices"
)

// maxSorted bounds the members of an object whose order does not count. A transaction has fewer.
const maxSorted = 16

// appendSortedParams appends the parameters in one spelling for all libraries: viem leaves out an empty
// list and puts "data" before "to", and ethers does neither.
func (c *Call) appendSortedParams(dst []byte) []byte {
	if c.Params == nil {
		return append(dst, "[]"...)
	}
	if c.Params[0] != '[' || bytes.IndexByte(c.Params, '{') < 0 {
		return appendCompact(dst, c.Params)
	}
	separator := byte('[')
	for list := inner(c.Params); ; separator = ',' {
		v, rest, ok := element(list)
		if !ok {
			return append(dst, ']')
		}
		dst = appendSorted(append(dst, separator), v)
		list = rest
	}
}

// appendSorted is appendCompact with the members of an object in the order of their names. The order
// stays if a reader could take two names for the same, because the last one would win.
func appendSorted(dst, v []byte) []byte {
	type pair struct{ name, value []byte }
	if v[0] != '{' {
		return appendCompact(dst, v)
	}
	members := make([]pair, 0, maxSorted)
	for inside := inner(v); ; {
		name, value, rest, ok := member(inside)
		if !ok {
			break
		}
		repeats := slices.ContainsFunc(members, func(m pair) bool { return bytes.EqualFold(m.name, name) || (isCallData(m.name) && isCallData(name)) })
		if repeats || len(members) == maxSorted || bytes.IndexByte(name, '\\') >= 0 {
			return appendCompact(dst, v)
		}
		members = append(members, pair{name, value})
		inside = rest
	}
	slices.SortFunc(members, func(a, b pair) int { return bytes.Compare(a.name, b.name) })
	dst = append(dst, '{')
	for i, m := range members {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = append(append(dst, '"'), m.name...)
		dst = appendCompact(append(dst, '"', ':'), m.value)
	}
	return append(dst, '}')
}

// isCallData reports whether a name is one of the two that a transaction's data has.
func isCallData(name []byte) bool {
	return bytes.EqualFold(name, []byte("data")) || bytes.EqualFold(name, []byte("input"))
}
