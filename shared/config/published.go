package config

import (
	"math"
	"reflect"
	"slices"
)

// PublishedJSON is the form that is stored and sent to nodes: JSON without the settings that
// were added later than the object around them and have their default. Every release can
// therefore read a document that uses no newer feature, and refuses one that does.
// ParsePublished restores the defaults.
func (d *Document) PublishedJSON() []byte {
	tree := d.tree()
	currentSchema().omitDefaults("", tree, func(string) {})
	return tree.appendJSON(nil)
}

// Compatibility is how a program of some schema level gets along with a document.
type Compatibility struct {
	// Unreadable are the paths of the values for which it refuses the document.
	Unreadable []string
	// Ignored are the patterns of settings that it does not have and that are active by default.
	Ignored []string
}

// Compatibility tells what a program of a schema level makes of PublishedJSON.
func (d *Document) Compatibility(level int) Compatibility {
	return currentSchema().compatibility(d.tree(), level)
}

func (s schema) compatibility(tree *node, level int) (c Compatibility) {
	s.omitDefaults("", tree, func(pattern string) {
		if s.since(pattern) > level && !s[pattern].zero && !slices.Contains(c.Ignored, pattern) {
			c.Ignored = append(c.Ignored, pattern)
		}
	})
	c.Unreadable = s.unreadable("", "", tree, level)
	return c
}

func (s schema) omitDefaults(pattern string, n *node, omitted func(pattern string)) {
	if at := s[pattern]; at != nil && at.typ == reflect.TypeFor[PlanWindow]() {
		*n = *storedWindow(n)
	}
	for _, element := range n.items {
		s.omitDefaults(pattern, element, omitted)
	}
	n.fields = slices.DeleteFunc(n.fields, func(f field) bool {
		at := s.below(pattern, f.key)
		if at == "providers.*.max_wait" || at == "providers.*.plan" { // Their zero values are no defaults; see Provider.MarshalJSON.
			return false
		}
		if s[at] != nil && s.since(at) > s.since(pattern) && string(f.value.appendJSON(nil)) == s[at].fallback {
			omitted(at)
			return true
		}
		s.omitDefaults(at, f.value, omitted)
		return false
	})
}

func (s schema) unreadable(path, pattern string, n *node, level int) (paths []string) {
	if s.levelOf(pattern, n) > level {
		return []string{path}
	}
	for i, element := range n.items {
		paths = append(paths, s.unreadable(item(path, i), pattern, element, level)...)
	}
	for _, f := range n.fields {
		paths = append(paths, s.unreadable(child(path, f.key), s.below(pattern, f.key), f.value, level)...)
	}
	return paths
}

func (d *Document) tree() *node {
	tree, _ := parseJSON(d.JSON(), bounds{nodes: math.MaxInt}) // valid and shallow
	return tree
}

// appendJSON writes a tree that was read from JSON.
func (n *node) appendJSON(out []byte) []byte {
	switch n.kind {
	case kindNull:
		return append(out, "null"...)
	case kindString:
		return appendText(out, n.text)
	case kindList:
		out = append(out, '[')
		for i, element := range n.items {
			if i > 0 {
				out = append(out, ',')
			}
			out = element.appendJSON(out)
		}
		return append(out, ']')
	case kindObject:
		out = append(out, '{')
		for i, f := range n.fields {
			if i > 0 {
				out = append(out, ',')
			}
			out = f.value.appendJSON(append(appendText(out, f.key), ':'))
		}
		return append(out, '}')
	}
	return append(out, n.text...)
}

func appendText(out []byte, text string) []byte {
	if isPlainText(text) {
		return append(append(append(out, '"'), text...), '"')
	}
	quoted, _ := encode(text) // Any text can be encoded.
	return append(out, quoted...)
}
