package config

import (
	"bytes"
	"encoding/json"
	"strings"
)

// File is what a configuration file says, as JSON: its variables have their values, but presets
// and defaults are not written out. It has none of the file's comments and x-* fields, so it holds
// nothing that the published document does not. Equal files have equal bytes.
type File = json.RawMessage

// ParseOwnFile is ParseFile for the file that a program runs with. It accepts two things more, which
// the program has to ask about: Document.BlankRules and Document.MissingProviders.
func ParseOwnFile(data []byte, lookup func(name string) (string, bool)) (doc *Document, warnings []Problem, err error) {
	tree, problem := parseText(data, submitted)
	if problem != nil {
		return nil, nil, Problems{*problem}
	}
	tree, blank := closeBlankRules(tree)
	r := fileReport(lookup)
	doc, warnings, err = r.read(tree)
	if err != nil {
		doc = r.definedPart(tree)
	}
	if doc != nil {
		err = doc.Fits()
	}
	if err != nil {
		return nil, warnings, err
	}
	doc.blank = blank
	for _, p := range blank {
		p.Message += ", so the caller may do nothing there, unless a stored configuration stays in force"
		warnings = append(warnings, p)
	}
	return doc, warnings, nil
}

func fileReport(lookup func(name string) (string, bool)) *report {
	r := newReport()
	r.lookup, r.values = lookup, map[string]*node{}
	return r
}

// definedPart returns the document of a tree that r has refused only for its undefined providers,
// or else nil.
func (r *report) definedPart(tree *node) *Document {
	duplicates := binder{newReport()}
	duplicates.plain("", tree)
	if len(r.broken) > 0 || len(duplicates.problems) > 0 {
		return nil
	}
	doc, _, err := fileReport(r.lookup).read(withoutUndefinedProviders(r.withValues("", tree)))
	if err != nil || !bytes.Equal(doc.File(), doc.file) { // Variables have chosen plans that the file does not show.
		return nil
	}
	doc.file, doc.missing = r.file(tree), r.problems
	return doc
}

// File returns the file that ParseFile has made d from. For a document of another origin, or one
// that was changed since, it is a file that spells out every field.
func (d *Document) File() File {
	if d.blank != nil {
		return withBlankField(d.plainFile(), d.blank)
	}
	return d.plainFile()
}

func (d *Document) plainFile() File {
	if d.missing != nil {
		return d.file
	}
	if d.file != nil {
		parsed, err := parseQuietly(d.file)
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
		if f.value.omitted && strings.HasPrefix(path, "plans.") { // As null, it would remove what the plan inherits.
			continue
		}
		out.fields = append(out.fields, field{key: f.key, value: r.withValues(child(path, f.key), f.value)})
	}
	return out
}
