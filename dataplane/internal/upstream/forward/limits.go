package forward

import "apiproxy.internal/dataplane/internal/codec/http1"

// ShowsLimit reports whether a response field that does not pass by itself goes to a caller who
// has asked with X-Proxy-Show-Limits: it states the size of a quota, and no rule drops it.
// What is left of a quota stays hidden.
func (f *Filter) ShowsLimit(name []byte, request []http1.Field) bool {
	if f.table.find(name) != quota || !http1.MatchesAny(limitFields, name) || http1.MatchesAny(f.drop, name) {
		return false
	}
	return AsksForLimits(request)
}

// AsksForLimits reports whether a request has X-Proxy-Show-Limits.
func AsksForLimits(request []http1.Field) bool {
	_, asked := http1.Get(request, "x-proxy-show-limits")
	return asked
}

var limitFields = []string{"*-limit", "*ratelimit-limit-*", "*rate-limit-limit-*"}
