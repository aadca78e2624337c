// Package intercept serves applications that have a provider's address built in. It ends their
// TLS and forwards their requests to a node's ordinary URL. It connects to no other address.
package intercept

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/security/origin"
)

const keySegment = "{key}"

var (
	hostName = regexp.MustCompile(`^([a-z0-9_-]+\.)*[a-z][a-z0-9-]*$`)
	// keylessPath matches the rest of a path whose key is in a header instead, as Alchemy permits.
	// Any other segment in the key's place is removed, because it may be a secret.
	keylessPath = regexp.MustCompile(`^(tokens|assets|transactions|transfers|utility)/|^(get|is|compute|search|summarize|refresh|invalidate|reingest|report)[A-Z][A-Za-z]+/?$`)
)

// Routes maps providers' URLs to paths at a node. The zero value is empty.
type Routes struct {
	routes    []route // longest pattern first
	providers []*provider
}

// provider is one prefix at the node.
type provider struct {
	prefix   string
	keyNames []string // the headers and parameters that may have the application's key; see foldName
	used     atomic.Bool
}

type route struct {
	host     string
	provider *provider
	pattern  []string // the first segments of a path; "*" and keySegment match any segment
	dropped  int      // how many of these the node adds itself
}

// Add sends the requests below upstream to a node's prefix. auth says where the key is.
func (t *Routes) Add(prefix, upstream string, auth config.Auth) error {
	u, err := url.Parse(upstream)
	if err != nil || (u.Scheme != "https" && u.Scheme != "wss") || !hostName.MatchString(origin.Hostname(u.Host)) {
		return fmt.Errorf("the URL of %s must have the form https://HOST[/PATH], with a name as its host", prefix)
	}
	p := t.provider(prefix)
	if name := cmp.Or(auth.Header, auth.Param); name != "" && foldName(name) != "authorization" { // A node passes that on only if told to.
		p.keyNames = append(p.keyNames, foldName(name))
	}
	host := origin.Hostname(u.Host)
	base := strings.TrimSuffix(u.Path, "/")
	whole := segments(base)
	if auth.Type == config.AuthPath {
		whole = segments(base + auth.Template)
	}
	own := segments("/" + prefix) // Links and redirects that a node has rewritten begin with these.
	added := []route{{host, p, own, len(own)}, {host, p, whole, len(whole)}}
	if auth.KeyAfter != nil {
		for _, api := range *auth.KeyAfter {
			added = append(added, route{host, p, segments(base + api + "/" + keySegment), len(segments(base))})
		}
	}
	for _, r := range added {
		same := slices.IndexFunc(t.routes, func(o route) bool { return o.host == host && slices.Equal(o.pattern, r.pattern) })
		if same < 0 {
			t.routes = append(t.routes, r)
		} else if other := t.routes[same].provider; other != p {
			return fmt.Errorf("%s and %s have the same URL at %s; name only one of them", other.prefix, prefix, host)
		}
	}
	slices.SortStableFunc(t.routes, func(a, b route) int { return len(b.pattern) - len(a.pattern) })
	return nil
}

func (t *Routes) provider(prefix string) *provider {
	for _, p := range t.providers {
		if p.prefix == prefix {
			return p
		}
	}
	p := &provider{prefix: prefix}
	t.providers = append(t.providers, p)
	return p
}

// Hosts returns the intercepted hosts, sorted.
func (t *Routes) Hosts() []string {
	var hosts []string
	for _, r := range t.routes {
		hosts = append(hosts, r.host)
	}
	slices.Sort(hosts)
	return slices.Compact(hosts)
}

// resolve returns the provider of a request, its path at the node, and the key that was in its path.
// The provider is nil if no route matches.
func (t *Routes) resolve(request *http.Request) (p *provider, path, key string) {
	// A balancer resolves dot segments, which could lead out of the prefix.
	if !strings.HasPrefix(request.URL.Path, "/") || slices.Contains(segments(request.URL.Path), "..") {
		return nil, "", ""
	}
	host := origin.Hostname(request.Host)
	parts := segments(request.URL.EscapedPath())
	for _, r := range t.routes {
		if r.host == host && r.matches(parts) {
			path, key = r.rewrite(parts)
			return r.provider, path, key
		}
	}
	return nil, "", ""
}

func (r *route) matches(parts []string) bool {
	for i, want := range r.pattern {
		switch {
		case i == len(parts):
			return want == keySegment
		case want == keySegment:
			if (parts[i] == "" || parts[i] == ".") && i < len(parts)-1 { // The key may be in the next segment.
				return false
			}
		case want != parts[i] && want != "*":
			return false
		}
	}
	return true
}

func (r *route) rewrite(parts []string) (path, key string) {
	path = "/" + r.provider.prefix
	keyAt := slices.Index(r.pattern, keySegment)
	for i, part := range parts {
		switch {
		case i == keyAt && !keylessPath.MatchString(strings.Join(parts[i:], "/")):
			key = part
		case i == keyAt, i >= r.dropped:
			path += "/" + part
		}
	}
	return path, key
}

func segments(path string) []string { return strings.Split(path, "/")[1:] }
