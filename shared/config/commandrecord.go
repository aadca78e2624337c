package config

import (
	"cmp"
	"slices"
	"strings"
)

// CommandRecord is what commands have done that a document does not show, and that an edit of the
// file must respect. It is stored beside the published document. Its lists have short hashes, the
// oldest first.
type CommandRecord struct {
	RemovedSecrets []string `json:"removed_secrets,omitempty"`
	AddedCallers   []string `json:"added_callers,omitempty"`
}

// Commands returns the record that WithCommands has given the document.
func (d *Document) Commands() CommandRecord { return d.commands }

// WithCommands returns the document with this record in place of its own.
func (d *Document) WithCommands(record CommandRecord) *Document {
	doc := *d
	doc.commands = record
	return &doc
}

// Next returns the record after a change between two documents in their canonical form. Only a
// command adds to it. An unreadable document leaves it as it is.
func (r CommandRecord) Next(before, after []byte, byCommand bool) CommandRecord {
	old, oldProblem := parseText(before, published)
	next, nextProblem := parseText(after, published)
	if oldProblem != nil || nextProblem != nil {
		return r
	}
	removed, added := slices.Clone(r.RemovedSecrets), slices.Clone(r.AddedCallers)
	secrets, callers := secretsIn(next), callersIn(next)
	if byCommand {
		removed = append(removed, removedSecrets(old, next)...)
		added = append(added, marksNotIn(callers, callersIn(old))...)
	}
	return CommandRecord{
		RemovedSecrets: slices.DeleteFunc(removed, func(mark string) bool { return secrets[mark] != "" }),
		AddedCallers:   slices.DeleteFunc(added, func(mark string) bool { return callers[mark] == "" }),
	}
}

// Revived warns of the removed tokens and keys that a document has.
func (r CommandRecord) Revived(doc *Document) (warnings []Problem) {
	secrets := secretsIn(doc.tree())
	for _, mark := range r.RemovedSecrets {
		if secrets[mark] != "" {
			warnings = append(warnings, Problem{Path: secrets[mark], Message: "a command had removed this token or key, and this change restores it",
				Remedy: "if it has leaked, delete it from the file and apply that"})
		}
	}
	return warnings
}

// markedPaths are the paths of secrets or callers, by their marks.
type markedPaths map[string]string

func marksNotIn(all, other markedPaths) []string {
	return slices.DeleteFunc(sortedKeys(all), func(mark string) bool { return other[mark] != "" })
}

func callersIn(tree *node) markedPaths {
	callers := markedPaths{}
	for _, f := range fieldsOf(tree.get("callers")) {
		path := child("callers", f.key)
		callers[markOf(path)] = path
	}
	return callers
}

// removedSecrets returns the tokens and keys that a change leaves nowhere. A key that goes with its
// whole provider does not count, or the file could never use that provider's preset again.
func removedSecrets(before, after *node) []string {
	had := markedPaths{}
	had.addSecrets("callers", before.get("callers"))
	for _, p := range fieldsOf(before.get("providers")) {
		if after.get("providers").get(p.key) == nil {
			continue
		}
		had.addSecretsOf("providers", p.value)
		for _, a := range fieldsOf(p.value.get("accounts")) {
			had.addSecretsOf("accounts", before.get("accounts").get(textOf(a.value.get("use"))))
		}
	}
	for _, a := range fieldsOf(after.get("accounts")) {
		had.addSecretsOf("accounts", before.get("accounts").get(a.key))
	}
	return marksNotIn(had, secretsIn(after))
}

func secretsIn(tree *node) markedPaths {
	secrets := markedPaths{}
	for _, section := range []string{"accounts", "providers", "callers"} {
		secrets.addSecrets(section, tree.get(section))
	}
	return secrets
}

func (m markedPaths) addSecrets(path string, owners *node) {
	for _, f := range fieldsOf(owners) {
		m.addSecretsOf(child(path, f.key), f.value)
	}
}

// addSecretsOf adds those of a caller, provider or account. The key of auth counts only where it is sent.
func (m markedPaths) addSecretsOf(path string, owner *node) {
	for _, list := range []string{"tokens", "keys"} {
		for _, s := range listSecrets(owner.get(list), nil) {
			m[secretMark(s.entry)] = child(child(path, list), s.name)
		}
	}
	m.addSecrets(child(path, "accounts"), owner.get("accounts"))
	mark := secretMark(owner.get("auth"))
	if mark != "" && owner.get("accounts") == nil && owner.get("keys") == nil {
		m[mark] = child(path, "auth")
	}
}

// secretMark is the same for one secret under any name, in a list or in auth. It is empty for none.
func secretMark(entry *node) string {
	if hash := entry.get("sha256"); hash != nil {
		return markOf(strings.ToLower(hash.text))
	}
	for _, part := range []string{"password", "value", "username"} {
		place := cmp.Or(entry.get(part+"_env"), entry.get(part+"_file"))
		if place != nil {
			return markOf(place.text)
		}
	}
	return ""
}

func textOf(n *node) string { return cmp.Or(n, &node{}).text }
