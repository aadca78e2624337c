package http1

import "strings"

// LowerPatterns prepares patterns for MatchesAny.
func LowerPatterns(patterns []string) []string {
	list := make([]string, len(patterns))
	for i, p := range patterns {
		list[i] = strings.ToLower(p)
	}
	return list
}

// MatchesAny reports whether a field's name matches one of some patterns in lower case,
// in which "*" stands for any text.
func MatchesAny(patterns []string, name []byte) bool {
	for _, p := range patterns {
		if matches(p, name) {
			return true
		}
	}
	return false
}

func hasPrefixFold(name []byte, lower string) bool {
	return len(name) >= len(lower) && EqualFold(name[:len(lower)], lower)
}

// matches takes the shortest text for each star but the last, which is enough.
func matches(pattern string, name []byte) bool {
	start, rest, open := strings.Cut(pattern, "*")
	if !open {
		return EqualFold(name, pattern)
	}
	if !hasPrefixFold(name, start) {
		return false
	}
	name = name[len(start):]
	for {
		part, next, open := strings.Cut(rest, "*")
		if !open {
			n := len(name) - len(part)
			return n >= 0 && EqualFold(name[n:], part)
		}
		for !hasPrefixFold(name, part) {
			if len(name) == 0 {
				return false
			}
			name = name[1:]
		}
		name, rest = name[len(part):], next
	}
}
