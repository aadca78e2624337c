// Package route finds the provider of a request by its path. Pure, immutable
// after New, safe for simultaneous use.
package route

import (
	"bytes"
	"cmp"
	"slices"
)

// Table maps path prefixes to plans of type P; the longest prefix wins.
type Table[P any] struct {
	entries []entry[P] // longest prefix first
}

type entry[P any] struct {
	prefix string // without its trailing slash
	plan   P
	base   string // the Path of its Repeatable; empty if it has none
}

// Version is the end of an upstream that callers may repeat unless the provider names another. Some
// SDKs expect it in their base URL, and others add it themselves.
const Version = "/v1"

// Repeatable is the end of an upstream's path that callers may repeat after a prefix.
type Repeatable struct{ Prefix, Path string }

// New builds a table from prefixes such as "/zerion/".
func New[P any](plans map[string]P, repeatable ...Repeatable) *Table[P] {
	bases := make(map[string]string, len(repeatable))
	for _, r := range repeatable {
		bases[r.Prefix] = r.Path
	}
	t := &Table[P]{entries: make([]entry[P], 0, len(plans))}
	for prefix, plan := range plans {
		base := bases[prefix]
		if n := len(prefix); n > 0 && prefix[n-1] == '/' {
			prefix = prefix[:n-1]
		}
		t.entries = append(t.entries, entry[P]{prefix, plan, base})
	}
	slices.SortFunc(t.entries, func(a, b entry[P]) int {
		return cmp.Or(cmp.Compare(len(b.prefix), len(a.prefix)), cmp.Compare(a.prefix, b.prefix))
	})
	return t
}

// Match is Resolve for those who need no path.
func (t *Table[P]) Match(path []byte) (plan P, rest []byte, ok bool) {
	plan, _, rest, ok = t.Resolve(path)
	return plan, rest, ok
}

// Resolve finds the plan of path and what follows the prefix: empty for both "/zerion" and
// "/zerion/", otherwise beginning with a slash. canonical is path without a repeated base, which
// is not in rest either, so that prices, rules and cache keys see one path for one resource.
func (t *Table[P]) Resolve(path []byte) (plan P, canonical, rest []byte, ok bool) {
	for i := range t.entries {
		e := &t.entries[i]
		n := len(e.prefix)
		if len(path) < n || string(path[:n]) != e.prefix || len(path) > n && path[n] != '/' {
			continue
		}
		if e.base != "" {
			path = withoutBase(path, n, e.base)
		}
		if len(path) <= n+1 {
			return e.plan, path, nil, true
		}
		return e.plan, path, path[n:], true
	}
	return plan, path, nil, false
}

// withoutBase removes the segments of base at an offset. It changes no byte of path.
func withoutBase(path []byte, at int, base string) []byte {
	rest, found := bytes.CutPrefix(path[at:], []byte(base))
	if !found || len(rest) > 0 && rest[0] != '/' {
		return path
	}
	return slices.Concat(path[:at], rest)
}
