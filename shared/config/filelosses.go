package config

import (
	"cmp"
	"slices"
	"strings"
)

// An edit is refused if it would undo changes of commands that it does not name.

// maxLostPaths bounds the paths in one message.
const maxLostPaths = 3

// lostChanges returns the paths at which current differs from base, and merged has not kept that.
func lostChanges(path string, base, current, merged *node) (lost []string) {
	if same(base, current) || same(current, merged) {
		return nil
	}
	if strings.HasSuffix(path, ".tokens") || strings.HasSuffix(path, ".keys") {
		known := slices.Concat(listSecrets(base, nil), listSecrets(merged, nil))
		if cmp.Or(current, base).kind == kindList && !slices.ContainsFunc(listSecrets(current, nil), func(s listedSecret) bool { return known.indexOfID(s.id) < 0 }) {
			return nil
		}
	}
	if current == nil || merged == nil || current.kind != kindObject {
		return []string{path}
	}
	for _, f := range overlay(cmp.Or(base, current), current).fields {
		lost = append(lost, lostChanges(child(path, f.key), base.get(f.key), current.get(f.key), merged.get(f.key))...)
	}
	return lost
}

// refuseCutSections refuses a file that no longer has a section in which commands have changed something.
func (m *merger) refuseCutSections(v versions, merged *node) {
	for _, f := range v.wasWritten.fields {
		section := v.field(f.key)
		isGone := section.wasWritten != nil && section.written == nil
		if !isGone || same(section.current, merged.get(f.key)) || !m.changedByCommands(f.key, section) {
			continue
		}
		onPurpose := map[string]string{"notify": "write notify: []", "tracing": "run apiproxy config unset tracing first"}[f.key]
		m.problems = append(m.problems, Problem{Path: f.key, Message: "is missing although commands have changed it, so the file may be incomplete",
			Remedy: "write the whole file; to remove what the section had, " + cmp.Or(onPurpose, "write "+f.key+": {}")})
	}
}

func (m *merger) changedByCommands(name string, section versions) bool {
	entries := section.wasWritten.fields
	switch name {
	case "plans": // The built-in ones also differ between releases.
		return slices.ContainsFunc(entries, func(f field) bool { return !same(section.base.get(f.key), section.current.get(f.key)) })
	case "callers": // A revert removes a section that has only amended the callers of commands.
		ownsCaller := slices.ContainsFunc(entries, func(f field) bool { return !m.onlyAmended(child(name, f.key), section.field(f.key)) })
		overrides := slices.ContainsFunc(m.conflicts, func(path string) bool { return strings.HasPrefix(path, "callers.") })
		if !ownsCaller && !overrides {
			return false
		}
	}
	return !same(section.base, section.current)
}

// onlyAmended reports whether a command has added a caller, and the old file did not take it over
// by saying how it is identified.
func (m *merger) onlyAmended(path string, caller versions) bool {
	if caller.base == nil || caller.current == nil || !slices.Contains(m.addedCallers, markOf(path)) {
		return false
	}
	return !caller.base.has("tokens") && (caller.current.has("tokens") || !caller.base.has("addresses"))
}

// refuseRenames refuses a new name for a caller, provider or account that would lose changes of commands.
func (m *merger) refuseRenames(v versions, merged *node) {
	m.refuseRenamesIn(v, merged, []string{"callers"})
	m.refuseRenamesIn(v, merged, []string{"accounts"})
	m.refuseRenamesIn(v, merged, providerTables(v.current)...)
	for _, p := range fieldsOf(v.written.get("providers")) {
		m.refuseRenamesIn(v, merged, []string{"providers", p.key, "accounts"})
	}
}

// refuseRenamesIn looks for renames in the first table, and for losses in all of them.
func (m *merger) refuseRenamesIn(v versions, merged *node, tables ...[]string) {
	owners := v.at(tables[0])
	for _, old := range fieldsOf(owners.base) {
		name := newName(owners, old.key)
		if name == "" {
			continue
		}
		var lost []string
		for _, table := range tables {
			entry := v.at(table).field(old.key)
			lost = append(lost, lostChanges(child(strings.Join(table, "."), old.key), entry.base, entry.current, merged.at(table...).get(name))...)
		}
		path := child(strings.Join(tables[0], "."), old.key)
		if len(lost) == 0 { // The changes have moved to the new name, so the file overrides none.
			m.conflicts = slices.DeleteFunc(m.conflicts, func(conflict string) bool { return conflict == path })
			continue
		}
		named := strings.ReplaceAll(strings.Join(lost[:min(len(lost), maxLostPaths)], ", "), path+".", "")
		m.problems = append(m.problems, Problem{Path: path, Message: "renaming it to " + name + " would lose what commands have changed: " + named,
			Remedy: "write the entry under its new name as apiproxy config get --short shows it; to drop those changes, delete the old entry in an edit of its own"})
	}
}

// newName returns the name under which the edit adds an entry that it removes; empty for none.
func newName(table versions, name string) string {
	old := table.field(name)
	if old.next != nil || old.current == nil {
		return ""
	}
	for _, f := range fieldsOf(table.next) {
		added := table.field(f.key)
		if added.base != nil {
			continue
		}
		if same(old.wasWritten, added.written) || sharesIdentity(old.base, f.value) || sharesIdentity(old.current, f.value) {
			return f.key
		}
	}
	return ""
}

func sharesIdentity(a, b *node) bool {
	marks := identityOf(a)
	return len(marksNotIn(marks, identityOf(b))) < len(marks)
}

// identityOf returns the secrets and addresses of an entry or, without any, its upstream. All callers
// that only commands identify look the same.
func identityOf(entry *node) markedPaths {
	marks := markedPaths{}
	marks.addSecretsOf("", entry)
	for _, address := range itemsOf(entry.get("addresses")) {
		marks[address.text] = "addresses"
	}
	if len(marks) == 0 {
		marks[textOf(entry.get("upstream"))] = "upstream"
	}
	return marks
}

// refuseRemovedKeys refuses the removed keys that the merge cannot leave out, because they are in auth.
func (m *merger) refuseRemovedKeys(merged *node) {
	secrets := secretsIn(merged)
	for _, mark := range sortedKeys(secrets) {
		if m.revoked[mark] {
			m.problems = append(m.problems, removedSecret(secrets[mark]))
		}
	}
}

func removedSecret(path string) Problem {
	return Problem{Path: path, Message: "a command has removed this token or key, and the file cannot restore it",
		Remedy: "write those in force, which apiproxy config get --short shows; to use it again, run apiproxy config apply, or apiproxy keys add for a key"}
}
