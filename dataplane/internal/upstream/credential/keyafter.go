package credential

import (
	"bytes"
	"slices"
)

// CutKeyAfter undoes AppendPath for a path that has the key after one of the prefixes.
func (c *Credential) CutKeyAfter(path []byte) ([]byte, bool) {
	for _, prefix := range c.keyAfter {
		if rest, ok := bytes.CutPrefix(path, []byte(string(prefix)+c.segment+"/")); ok {
			return slices.Concat(prefix, rest), true
		}
	}
	return path, false
}
