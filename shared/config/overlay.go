package config

import (
	"bytes"
	"math"
	"slices"
)

// The functions of this file change no tree: aliases and the catalog share their nodes.

func treeOf(v any) *node {
	text, _ := encode(v) // no type of a document can fail to encode
	tree, _ := parseJSON(text, bounds{nodes: math.MaxInt})
	return tree
}

// get is the value of a field; nil if it is null or absent, or n is nil.
func (n *node) get(key string) *node {
	if n == nil {
		return nil
	}
	for _, f := range n.fields {
		if f.key == key && f.value.kind != kindNull {
			return f.value
		}
	}
	return nil
}

func (n *node) equal(other *node) bool {
	return other != nil && bytes.Equal(n.appendJSON(nil), other.appendJSON(nil))
}

func (n *node) with(key string, value *node) *node {
	out := *n
	out.fields = slices.Clone(n.fields)
	if i := slices.IndexFunc(n.fields, func(f field) bool { return f.key == key }); i >= 0 {
		out.fields[i].value = value
	} else {
		out.fields = append(out.fields, field{key: key, line: value.line, value: value})
	}
	return &out
}

// at is get along a path.
func (n *node) at(path ...string) *node {
	for _, key := range path {
		n = n.get(key)
	}
	return n
}

// withAt is with along a path. It adds the objects that are missing.
func (n *node) withAt(value *node, path ...string) *node {
	if len(path) == 0 {
		return value
	}
	if n == nil {
		n = &node{kind: kindObject, line: value.line}
	}
	return n.with(path[0], n.get(path[0]).withAt(value, path[1:]...))
}

func (n *node) without(keys ...string) *node {
	out := *n
	out.fields = slices.DeleteFunc(slices.Clone(n.fields), func(f field) bool { return slices.Contains(keys, f.key) })
	return &out
}

// onLine is a copy whose problems are all reported on one line.
func (n *node) onLine(line int) *node {
	out := *n
	out.line, out.items, out.fields = line, nil, nil
	for _, element := range n.items {
		out.items = append(out.items, element.onLine(line))
	}
	for _, f := range n.fields {
		out.fields = append(out.fields, field{key: f.key, line: line, value: f.value.onLine(line)})
	}
	return &out
}

// overlay merges objects field by field; any other value of own replaces that of base.
func overlay(base, own *node) *node {
	if own == nil {
		return base
	}
	if own.kind == kindObject {
		for _, f := range base.fields {
			own = own.with(f.key, overlay(f.value, own.get(f.key)))
		}
	}
	return own
}
