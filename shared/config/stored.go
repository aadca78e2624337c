package config

import (
	"reflect"
	"sync"
)

// What was accepted once is read for ever. A rule that rejects what a release has accepted
// is therefore for new input only: it asks report.accepted first.

// storedReport is for reading a document that has been published.
func storedReport() *report {
	r := newReport()
	r.stored = true
	r.accepted = func(string, *node) bool { return true }
	return r
}

// ParseRevised is Parse for an edited copy of d: the values that it keeps are not new input.
func (d *Document) ParseRevised(data []byte) (doc *Document, warnings []Problem, err error) {
	return d.parseRevised(data, nil)
}

// ParseReplacement is Parse for a whole document that replaces d, which may be nil. Cost rules that are as in d
// get no built-in ones, so that printing and applying a revision of an earlier release changes no price.
func (d *Document) ParseReplacement(data []byte) (doc *Document, warnings []Problem, err error) {
	r := newReport()
	if d != nil {
		r.plansReplaced = d.Plans
	}
	return r.parseFitting(data)
}

// ParsePatched is ParseRevised for the outcome of a merge patch. The lists that the patch has written get
// the built-in entries after their own, as in a file.
func (d *Document) ParsePatched(outcome, patch []byte) (doc *Document, warnings []Problem, err error) {
	changes, problem := parseText(patch, submitted)
	if problem != nil {
		return nil, nil, Problems{*problem}
	}
	doc, warnings, err = d.parseRevised(outcome, changes)
	if err != nil {
		return nil, warnings, err
	}
	doc.addPresetRules(changes)
	return doc, warnings, nil
}

func (d *Document) parseRevised(data []byte, patch *node) (doc *Document, warnings []Problem, err error) {
	kept := sync.OnceValue(func() map[string]string { // Most documents have no value that needs it.
		texts := map[string]string{}
		d.tree().collectTexts("", texts)
		return texts
	})
	r := newReport()
	r.revised = true
	r.plansBefore, r.patch = d.Plans, patch
	r.accepted = func(path string, n *node) bool { return n.text != "" && kept()[path] == n.text }
	doc, warnings, err = r.parseFitting(data)
	if err != nil {
		return nil, warnings, err
	}
	return doc.InheritPresets(d), warnings, nil
}

func (n *node) collectTexts(path string, texts map[string]string) {
	texts[path] = n.text
	for i, element := range n.items {
		element.collectTexts(item(path, i), texts)
	}
	for _, f := range n.fields {
		f.value.collectTexts(child(path, f.key), texts)
	}
}

// storedValue reads a tree, without the values that cannot be read.
func storedValue[T any](n *node) (value T) {
	binder{storedReport()}.value("", n, reflect.ValueOf(&value).Elem(), "")
	return value
}

// decodeStored is Decode for a part of a published document.
func decodeStored(data []byte, path string, target any) error {
	tree, p := parseText(data, published)
	if p != nil {
		return Problems{*p}
	}
	r := storedReport()
	binder{r}.value(path, tree, reflect.ValueOf(target).Elem(), "")
	if len(r.problems) > 0 {
		return r.problems
	}
	return nil
}
