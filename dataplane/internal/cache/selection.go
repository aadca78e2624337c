package cache

import (
	"bytes"
	"slices"
)

// Selection names the stored responses that an operator wants gone: those of a provider,
// of targets that begin with Prefix, or of one target in all its variants. A target
// is path and query. What is empty selects everything; where several are given,
// all must hold.
type Selection struct {
	Provider string
	Prefix   []byte
	Exact    []byte // the one target as the operator wrote it
	Seen     []byte // the same as in a Key; empty = the same bytes

	anyOrder bool // see NormalizePrefix
}

// NormalizePrefix makes Prefix select the normalized targets of which any spelling begins with it.
func (s *Selection) NormalizePrefix() {
	s.Prefix = normalizeEscapes(s.Prefix)
	s.anyOrder = bytes.IndexByte(s.Prefix, '?') >= 0
}

func (s Selection) matchesPrefix(target []byte) bool {
	if !s.anyOrder {
		return bytes.HasPrefix(target, s.Prefix)
	}
	wantedPath, wanted, _ := bytes.Cut(s.Prefix, []byte("?"))
	path, query, hasQuery := bytes.Cut(target, []byte("?"))
	if !hasQuery || !bytes.Equal(path, wantedPath) {
		return false
	}
	// Each wanted parameter keeps the separator after it, so that only the last may be incomplete.
	separator := []byte("&")
	query = slices.Concat(separator, query, separator)
	for parameter := range bytes.SplitAfterSeq(wanted, separator) {
		if !bytes.Contains(query, slices.Concat(separator, parameter)) {
			return false
		}
	}
	return true
}

// Matches tells store.Purge which keys are meant.
func (s Selection) Matches(key []byte) bool {
	provider, target := Target(key)
	if s.Provider != "" && s.Provider != string(provider) {
		return false
	}
	if bytes.Contains(target, []byte(ItemMark)) {
		return s.matchesItem(target)
	}
	return s.matchesPrefix(target) &&
		(len(s.Exact) == 0 || bytes.Equal(target, s.Exact) || len(s.Seen) > 0 && bytes.Equal(target, s.Seen))
}
