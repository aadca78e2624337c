package status

import (
	"net/url"
	"regexp"
	"sync"
)

// hostToken finds a label that is long enough to be a key, as in the hosts of some dedicated endpoints.
var hostToken = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`[0-9A-Za-z_]{20,}|[0-9A-Fa-f-]{32,}`) })

// shownUpstream leaves out all that could be a secret, because the status needs no token.
func shownUpstream(upstream string) string {
	u, err := url.Parse(upstream)
	if err != nil || u.Host == "" {
		return ""
	}
	shown := u.Scheme + "://" + hostToken().ReplaceAllString(u.Host, "…")
	if len(u.Path) > 1 || u.RawQuery != "" {
		shown += "/…"
	}
	return shown
}

// callURL is a provider's prefix at the first live node, or the prefix alone if there is none.
func callURL(members []Member, prefix string) string {
	var first *Member
	for i := range members {
		m := &members[i]
		if m.State == Live && m.Address != "" && m.Stats != nil && (first == nil || m.ID < first.ID) {
			first = m
		}
	}
	switch {
	case first == nil:
		return prefix
	case first.Stats.TLS:
		return "https://" + first.Address + prefix
	}
	return "http://" + first.Address + prefix
}
