package route

import "strings"

// ResolvePrefix is Resolve for the beginning of paths. Their canonical forms all begin with the result.
func (t *Table[P]) ResolvePrefix(prefix []byte) (plan P, canonical []byte, ok bool) {
	for i := range t.entries {
		e := &t.entries[i]
		// If the prefix ends within the repeated base, a path that begins with it can name any resource.
		if len(prefix) > len(e.prefix)+1 && strings.HasPrefix(e.prefix+e.base+"/", string(prefix)) {
			return e.plan, []byte(e.prefix + "/"), true
		}
	}
	plan, canonical, _, ok = t.Resolve(prefix)
	return plan, canonical, ok
}
