package cache

import (
	"bytes"
	"slices"

	"apiproxy.internal/dataplane/internal/codec/http1"
)

// ItemMark follows path and query in the key of an item. No target of a request has it.
const ItemMark = " "

// matchesItem disregards the query, because an item may be part of any response of its path.
func (s Selection) matchesItem(target []byte) bool {
	path := withoutQuery(target)
	return bytes.HasPrefix(path, withoutQuery(s.Prefix)) &&
		(len(s.Exact) == 0 || bytes.Equal(path, withoutQuery(s.Exact)) || bytes.Equal(path, withoutQuery(s.Seen)))
}

// withoutQuery keeps the question mark, which tells a whole path from the start of one.
func withoutQuery(target []byte) []byte {
	if i := bytes.IndexByte(target, '?'); i >= 0 {
		return target[:i+1]
	}
	return target
}

// ItemFields changes the fields of a response, in place, for a plain body with other items.
func ItemFields(fields []http1.Field) []http1.Field {
	return slices.DeleteFunc(DropValidators(RewrittenFields(fields)), func(f http1.Field) bool {
		return http1.EqualFold(f.Name, "content-location") || http1.EqualFold(f.Name, "link")
	})
}
