package config

import (
	"cmp"
	"errors"
	"reflect"
	"slices"
	"strings"
)

// FileEdit is an edit of a configuration file.
type FileEdit struct {
	Before File // as it was last read
	After  File
	// Parsed is the document whose File is After, or nil. It saves parsing that again.
	Parsed *Document
}

// ErrUnknownBefore says that an edit cannot be found, because the old file is missing or this release cannot read it.
var ErrUnknownBefore = errors.New("the file that was last read is unknown")

// MergedEdit is the result of a FileEdit.
type MergedEdit struct {
	Document *Document
	Warnings []Problem
	// Conflicts are the paths that had also been changed in the document. The file has won there.
	Conflicts []string
	// Removed are the paths of the providers, callers and other objects that the edit removes.
	Removed []string
	// Withheld are the parts of the edit that are not made, because they would undo a command.
	Withheld []Problem
}

// Apply makes the same edit in the document in force, as a three-way merge. Both files are
// expanded by this release, so a newer catalog or default is not mistaken for an edit. The error
// is Problems or ErrUnknownBefore.
func (e FileEdit) Apply(current *Document) (MergedEdit, error) {
	v, err := e.asWritten()
	if err != nil {
		return MergedEdit{}, withoutLines(err)
	}
	base, next, err := current.expandFiles(v.wasWritten, v.written, e.Parsed)
	if err != nil {
		return MergedEdit{}, withoutLines(err)
	}
	if base == nil && next.Equal(current) { // Whatever the edit was, it is in force.
		return MergedEdit{Document: current}, nil
	}
	if base == nil {
		return MergedEdit{}, ErrUnknownBefore
	}
	v.next = next.tree()
	record := current.commands
	m := &merger{addedCallers: record.AddedCallers}
	keepOwnBursts(base, next, current, v.written)
	keepOwnPlans(base, next, current, v.wasWritten)
	v.base = base.tree()
	current = adoptBeforeSwitch(base, next, current)
	v.current = current.tree()
	m.builtIn = current.builtInEntries(base)
	m.revoked = revokedSecrets(record, v.base, v.current)
	tree := m.document(v)
	if len(m.problems) > 0 {
		return MergedEdit{}, m.problems
	}
	doc, warnings, err := current.ParseRevised(tree.appendJSON(nil))
	if err != nil {
		return MergedEdit{}, withoutLines(err)
	}
	doc.recordFilePresets(base, next)
	doc.keepAbandonedGETs(current)
	doc.keylessURLs = next.keylessURLs
	file := newReport()
	file.adviseOnPlans(v.written, next)
	warnings = append(warnings, file.warnings...)
	_ = withoutLines(Problems(warnings)) // It changes them in place.
	return MergedEdit{Document: doc, Warnings: warnings, Conflicts: m.conflicts, Removed: m.removed, Withheld: m.withheld}, nil
}

// asWritten returns the two files, unless the new one is refused whatever is in force.
func (e FileEdit) asWritten() (v versions, err error) {
	written, problem := parseText(e.After, published)
	if problem != nil {
		return v, Problems{*problem}
	}
	if blank := blankRulesOf(written); blank != nil {
		return v, blank
	}
	v.written = written
	wasWritten, problem := parseText(e.Before, published)
	if problem == nil && wasWritten.kind == kindObject {
		v.wasWritten = wasWritten
	}
	if v.wasWritten.get("providers") != nil && !written.has("providers") {
		return v, Problems{{Path: "providers", Message: "is missing, so the file may be incomplete", Remedy: "write the whole file; for no providers write providers: {}"}}
	}
	return v, nil
}

// withoutLines removes line numbers that belong to generated JSON and not to the user's file.
func withoutLines(err error) error {
	problems, _ := errors.AsType[Problems](err)
	for i := range problems {
		problems[i].Line = 0
	}
	return err
}

// keepOwnBursts hides a burst that only follows an edited rate, where the document has its own.
func keepOwnBursts(base, next, current *Document, written *node) {
	before, inForce := base.limits(), current.limits()
	isDerived := func(l *Limit) bool { return l.Burst == int64(max(1, l.Rate.ceil())) }
	for path, after := range next.limits() {
		limit := written.at(strings.Split(path, ".")...)
		old, own := before[path], inForce[path]
		if limit.get("burst") == nil && old != nil && own != nil && isDerived(old) && !isDerived(own) {
			old.Burst = after.Burst
		}
	}
}

// keepOwnPlans hides that the file stops using a built-in plan, where the document has its own
// version of it: other providers may still use that.
func keepOwnPlans(base, next, current *Document, wasWritten *node) {
	for name, plan := range base.Plans {
		if next.Plans[name] == nil && wasWritten.get("plans").get(name) == nil && !reflect.DeepEqual(plan, current.Plans[name]) {
			delete(base.Plans, name)
		}
	}
}

// versions are the states of one value. Each is nil where the value is absent.
type versions struct {
	base, next          *node // in the old and the new file, with presets and defaults
	wasWritten, written *node // in those files as they are written
	current             *node // in the document in force
}

func (v versions) field(key string) versions {
	return versions{v.base.get(key), v.next.get(key), v.wasWritten.get(key), v.written.get(key), v.current.get(key)}
}

func (v versions) at(path []string) versions {
	for _, key := range path {
		v = v.field(key)
	}
	return v
}

func same(a, b *node) bool { return a == b || (a != nil && a.equal(b)) }

// merger is the state of one Apply.
type merger struct {
	revoked            map[string]bool
	builtIn            func(path string) []*node // see Document.builtInEntries
	addedCallers       []string                  // see CommandRecord
	conflicts, removed []string
	withheld, problems Problems
}

// document returns the merged document, and collects the reasons to refuse it.
func (m *merger) document(v versions) *node {
	v.written = withChosenPresets(v)
	merged := m.object("", reflect.TypeFor[Document](), v, false)
	m.refuseCutSections(v, merged)
	m.refuseRenames(v, merged)
	m.refuseRemovedKeys(merged)
	return merged
}

// withChosenPresets returns the new file with the fields of a newly chosen preset written out,
// where the document is on yet another plan. Otherwise the host of one preset could be combined
// with the plan of another. The key stays where it is.
func withChosenPresets(v versions) *node {
	providers := v.written.get("providers")
	if providers == nil {
		return v.written
	}
	for _, f := range providers.fields {
		p := v.field("providers").field(f.key)
		name, plan := p.written.get("preset"), p.field("plan")
		if name == nil || p.current == nil {
			continue
		}
		chosen := !same(plan.base, plan.next)
		if p.base == nil || (chosen && textOf(plan.base) != textOf(plan.current)) {
			preset := catalog().presets[name.text]
			if auth := preset.get("auth"); auth != nil {
				preset = preset.with("auth", auth.without("value_env", "username_env"))
			}
			providers = providers.with(f.key, overlay(preset, f.value))
		}
	}
	return v.written.with("providers", providers)
}

// isEdited reports whether the file has changed a value. Writing out a default is a change too.
func isEdited(v versions) bool {
	switch {
	case !same(v.base, v.next):
		return true
	case v.written == nil:
		return false
	case v.written.kind == kindObject && v.base != nil:
		return slices.ContainsFunc(v.written.fields, func(f field) bool { return isEdited(v.field(f.key)) })
	}
	return v.wasWritten == nil
}

// value returns the merged value of type t, or nil for none. With restore, the value is part of
// an object that the document lacks, so the file supplies it whether it was edited or not.
func (m *merger) value(path string, t reflect.Type, v versions, restore bool) *node {
	getsPlan := v.next != nil && v.current != nil && v.current.kind == kindString && v.current.text == "" // See Provider.HasNoPlan.
	implied := v.base == nil && v.written == nil && v.current != nil && !getsPlan
	if !restore && (implied || !isEdited(v)) {
		return v.current
	}
	switch {
	case t == reflect.TypeFor[[]Token]() || t == reflect.TypeFor[[]Key]():
		return m.secrets(path, v)
	case t.Kind() == reflect.Map:
		merged := m.object(path, t, v, restore)
		if len(merged.fields) == 0 && path != "providers" { // Absent providers would mean the default ones.
			return nil
		}
		return merged
	case v.next != nil && v.next.kind == kindObject:
		if v.current == nil && v.base != nil && !restore {
			m.conflicts = append(m.conflicts, path)
		}
		return m.object(path, t, v, v.current == nil)
	case t == reflect.TypeFor[Caller]() && m.onlyAmended(path, v):
		m.withheld = append(m.withheld, Problem{Path: path, Message: "is kept without the file's settings, because a command has added it", Remedy: "to remove it, run apiproxy callers remove"})
		return m.object(path, t, v, false)
	}
	// Earlier releases have stored the file's cache rules without the preset's, which is no command.
	asWritten := v.current != nil && v.current.kind == kindList && same(v.current, v.wasWritten)
	if !restore && !asWritten && !same(v.current, v.base) && !same(v.current, v.next) {
		m.conflicts = append(m.conflicts, path)
		if !slices.Contains(namedObjects, t) {
			m.refuseDroppedEntries(path, v)
			m.refuseRevivedGrants(path, v)
		}
	}
	builtIn := t == reflect.TypeFor[Plan]() && v.wasWritten == nil // It comes back while it is in use.
	if v.next == nil && v.current != nil && v.current.kind == kindObject && !builtIn {
		m.removed = append(m.removed, path)
	}
	return v.next
}

// object merges a struct or a map field by field.
func (m *merger) object(path string, t reflect.Type, v versions, restore bool) *node {
	if t == reflect.TypeFor[Auth]() && v.written != nil {
		v.written = withBearer(v.written)
	}
	if t == reflect.TypeFor[Auth]() && v.wasWritten != nil {
		v.wasWritten = withBearer(v.wasWritten)
	}
	merged, seen := &node{kind: kindObject}, map[string]bool{}
	for _, f := range slices.Concat(fieldsOf(v.current), fieldsOf(v.next)) {
		if seen[f.key] {
			continue
		}
		seen[f.key] = true
		inner := v.field(f.key)
		value := inner.current
		// Where both sides have added the object, the file's defaults replace only a default that no longer fits.
		if v.base == nil && f.key == "cache_mode" && v.written != nil && outgrowsCacheMode(v.current, v.written) {
			value = inner.next
		} else if v.base != nil || v.current == nil || inner.written != nil {
			value = m.value(child(path, f.key), fieldType(t, f.key), inner, restore)
		}
		if value != nil {
			merged.fields = append(merged.fields, field{key: f.key, value: value})
		}
	}
	if t == reflect.TypeFor[Plan]() {
		return withFittingLists(merged, v)
	}
	return merged
}

func fieldsOf(n *node) []field { return cmp.Or(n, &node{}).fields }

func itemsOf(n *node) []*node { return cmp.Or(n, &node{}).items }

// fieldType is the type of a field of t, without a pointer. What has no field of its own in a
// struct, such as the place of a secret, counts as text.
func fieldType(t reflect.Type, key string) reflect.Type {
	inner := reflect.TypeFor[string]()
	if t.Kind() == reflect.Map {
		inner = t.Elem()
	}
	if t.Kind() == reflect.Struct {
		for _, f := range reflect.VisibleFields(t) {
			name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
			if name == key {
				inner = f.Type
			}
		}
	}
	if inner.Kind() == reflect.Pointer {
		return inner.Elem()
	}
	return inner
}
