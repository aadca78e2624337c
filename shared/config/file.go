package config

import "encoding/json"

// File is what a configuration file says, as JSON: its variables have their values, but presets
// and defaults are not written out. It has no comments and no x-* fields, so it holds nothing
// that the published document does not. Equal files have equal bytes.
type File = json.RawMessage

// File returns the file that ParseFile has made d from. For a document of another origin, or one
// that was changed since, it is a file that spells out every field.
func (d *Document) File() File {
	if d.file != nil {
		parsed, _, err := ParsePublished(d.file)
		if err == nil && parsed.Equal(d) {
			return d.file
		}
	}
	whole := *d
	whole.Revision = 0
	return whole.JSON()
}

// file returns the File of a tree that r has read without problems.
func (r *report) file(tree *node) File {
	b := binder{newReport()}
	fields := b.respell("", tree, &Document{}).without("revision")
	text, _ := encode(b.plain("", r.withValues("", fields))) // Plain values always encode.
	return text
}

// withValues is a copy of n in which the variables that r has met are replaced.
func (r *report) withValues(path string, n *node) *node {
	if value := r.values[path]; value != nil {
		return value
	}
	out := &node{kind: n.kind, text: n.text}
	for i, element := range n.items {
		out.items = append(out.items, r.withValues(item(path, i), element))
	}
	for _, f := range n.fields {
		out.fields = append(out.fields, field{key: f.key, value: r.withValues(child(path, f.key), f.value)})
	}
	return out
}
