package credential

import (
	"bytes"
	"slices"
)

// keyPosition is the length of the prefix of path that the key follows; 0 if it has none.
func (c *Credential) keyPosition(path []byte) int {
	for _, prefix := range c.keyAfter {
		anySegment := bytes.HasSuffix(prefix, []byte("/*"))
		if anySegment {
			prefix = prefix[:len(prefix)-1]
		}
		rest, found := bytes.CutPrefix(path, prefix)
		segment, _, _ := bytes.Cut(rest, []byte("/"))
		if found && anySegment == (len(segment) > 0) {
			return len(prefix) + len(segment)
		}
	}
	return 0
}

// CutKeyAfter undoes AppendPath for a path that has the key after one of the prefixes.
func (c *Credential) CutKeyAfter(path []byte) ([]byte, bool) {
	at := c.keyPosition(path)
	rest, found := bytes.CutPrefix(path[at:], []byte("/"+c.segment))
	if at == 0 || !found || (len(rest) > 0 && !bytes.ContainsAny(rest[:1], "/?#")) {
		return path, false
	}
	return slices.Concat(path[:at], rest), true
}
