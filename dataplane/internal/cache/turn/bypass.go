package turn

import (
	"bytes"
	"strings"

	"apiproxy.internal/dataplane/internal/protocol/glob"
)

// Bypass is a provider's cache_bypass: the requests in which the cache takes no part.
type Bypass struct{ paths, parameters []glob.Pattern }

// CompileBypass takes patterns of paths, which begin with a slash, and of query parameters.
func CompileBypass(patterns []string) (b Bypass) {
	for _, pattern := range patterns {
		if strings.HasPrefix(pattern, "/") {
			b.paths = append(b.paths, glob.Compile(pattern))
		} else {
			b.parameters = append(b.parameters, glob.Compile(pattern))
		}
	}
	return b
}

// Matches takes the path after the provider's prefix, and the query without "?".
func (b *Bypass) Matches(path, query []byte) bool {
	for _, p := range b.paths {
		if p.Matches(path) {
			return true
		}
	}
	for _, p := range b.parameters {
		for parameter := range bytes.SplitSeq(query, []byte{'&'}) {
			if p.Matches(parameter) {
				return true
			}
		}
	}
	return false
}
