package config

import (
	"slices"
	"strconv"
	"strings"
)

// listedSecret is a token or a key in its list.
type listedSecret struct {
	name  string
	named bool   // the file gives the name; otherwise it is only a position
	id    string // the same for the same secret under any name
	entry *node
}

type secretList []listedSecret

func listSecrets(list, written *node) (all secretList) {
	if list == nil {
		return nil
	}
	for i, entry := range list.items {
		s := listedSecret{name: strconv.Itoa(i + 1), entry: entry, id: string(entry.without("name").appendJSON(nil))}
		if name := entry.get("name"); name != nil {
			s.name = name.text
		}
		if entry.has("sha256") {
			s.id = strings.ToLower(s.id)
		}
		s.named = written != nil && i < len(written.items) && written.items[i].has("name")
		all = append(all, s)
	}
	return all
}

func (l secretList) indexOfID(id string) int {
	return slices.IndexFunc(l, func(s listedSecret) bool { return s.id == id })
}

func (l secretList) indexOfName(name string) int {
	return slices.IndexFunc(l, func(s listedSecret) bool { return s.name == name })
}

// revokedSecrets returns the marks of the tokens and keys that the file must not bring back. Those
// of the old file count even if the bounded record no longer has them.
func revokedSecrets(record CommandRecord, base, current *node) map[string]bool {
	revoked := map[string]bool{}
	for _, mark := range slices.Concat(record.RemovedSecrets, removedSecrets(base, current)) {
		revoked[mark] = true
	}
	return revoked
}

// reportRevoked reports the entries of the file's list that stay out. An account cannot do without keys.
// A caller may lose its last token, which may have leaked, but not in exchange for a removed one.
func (m *merger) reportRevoked(path string, base, next, current, merged secretList) {
	for _, s := range next {
		exchanged := len(current) > 0 && base.indexOfID(s.id) < 0
		switch {
		case !m.revoked[secretMark(s.entry)]:
		case len(merged) == 0 && (exchanged || strings.HasSuffix(path, ".keys")):
			m.problems = append(m.problems, removedSecret(child(path, s.name)))
		default:
			m.withheld = append(m.withheld, removedSecret(child(path, s.name)))
		}
	}
}

// secrets merges tokens or keys by name. It also follows each secret, because a position is no
// stable name, and because a removed secret must not come back under another name.
func (m *merger) secrets(path string, v versions) *node {
	base, next, current := listSecrets(v.base, v.wasWritten), listSecrets(v.next, v.written), listSecrets(v.current, nil)
	hasRevoked := slices.ContainsFunc(next, func(s listedSecret) bool { return m.revoked[secretMark(s.entry)] })
	if !hasRevoked && same(v.base, v.current) {
		return v.next
	}
	merged := slices.Clone(current)
	for _, old := range base {
		if next.indexOfID(old.id) >= 0 {
			continue
		}
		nameIsGone := old.named && next.indexOfName(old.name) < 0
		merged = slices.DeleteFunc(merged, func(s listedSecret) bool {
			replaced := nameIsGone && s.name == old.name && s.id != old.id && next.indexOfID(s.id) < 0
			if replaced {
				m.conflicts = append(m.conflicts, child(path, s.name))
			}
			return replaced || s.id == old.id
		})
	}
	for _, s := range next {
		was, is := base.indexOfID(s.id), merged.indexOfID(s.id)
		removed := m.revoked[secretMark(s.entry)] || (was >= 0 && current.indexOfID(s.id) < 0)
		unedited := was >= 0 && base[was].name == s.name
		if removed || unedited || (is >= 0 && !s.named) {
			continue
		}
		if is >= 0 {
			merged = slices.Delete(merged, is, is+1)
		}
		// An entry without a name keeps its position as one if it takes the place of an old entry.
		old := base.indexOfName(s.name)
		replaces := s.named || (old >= 0 && next.indexOfID(base[old].id) < 0)
		for n := len(merged) + 1; !replaces && merged.indexOfName(s.name) >= 0; n++ {
			s.name = strconv.Itoa(n)
		}
		taken := merged.indexOfName(s.name)
		if taken < 0 {
			merged = append(merged, s)
			continue
		}
		if base.indexOfID(merged[taken].id) < 0 {
			m.conflicts = append(m.conflicts, child(path, s.name))
		}
		merged[taken] = s
	}
	m.reportRevoked(path, base, next, current, merged)
	return merged.tree(current)
}

// tree writes the list in the order of the one before, so that an edit without effect changes nothing.
func (l secretList) tree(before secretList) *node {
	if len(l) == 0 {
		return nil
	}
	place := func(s listedSecret) int {
		if i := before.indexOfName(s.name); i >= 0 {
			return i
		}
		return len(before)
	}
	slices.SortStableFunc(l, func(a, b listedSecret) int { return place(a) - place(b) })
	list := &node{kind: kindList}
	for i, s := range l {
		if s.entry.has("name") || s.name != strconv.Itoa(i+1) {
			s.entry = s.entry.with("name", &node{kind: kindString, text: s.name})
		}
		list.items = append(list.items, s.entry)
	}
	return list
}
