package intercept

import (
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

var callerToken = regexp.MustCompile(`apxc_[\w-]+`)

// foldName makes the names of a key's header and parameter equal, such as X-CMC_PRO_API_KEY and CMC_PRO_API_KEY.
func foldName(name string) string {
	return strings.TrimPrefix(strings.ReplaceAll(strings.ToLower(name), "_", "-"), "x-")
}

// takeKeys removes the application's keys from the headers and the query, and returns them. A node does
// that too, but only for a provider to which it sends a key itself.
func (p *provider) takeKeys(r *http.Request) (keys []string) {
	for name, values := range r.Header {
		if slices.Contains(p.keyNames, foldName(name)) {
			keys = append(keys, values...)
			delete(r.Header, name)
		}
	}
	var kept []string
	for parameter := range strings.SplitSeq(r.URL.RawQuery, "&") {
		name, value, _ := strings.Cut(parameter, "=")
		name, _ = url.QueryUnescape(name) // An invalid name is no key's.
		if slices.Contains(p.keyNames, foldName(name)) {
			keys = append(keys, value)
		} else {
			kept = append(kept, parameter)
		}
	}
	r.URL.RawQuery = strings.Join(kept, "&")
	return keys
}
