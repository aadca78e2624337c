// Package origin has the rules by which nodes and controllers keep out the pages of other sites.
package origin

import (
	"bytes"
	"net/netip"
	"net/url"
	"slices"
	"strings"
)

// IsOwn reports whether an Origin has the host and port of a request. The scheme may differ, because
// a proxy in front may end TLS without saying so.
func IsOwn(origin, host string) bool {
	u, err := url.Parse(origin)
	if err != nil || u.Host == "" || u.Path != "" || u.User != nil || (u.Scheme != "http" && u.Scheme != "https") {
		return false
	}
	defaultPort := ":80"
	if u.Scheme == "https" {
		defaultPort = ":443"
	}
	return strings.EqualFold(strings.TrimSuffix(u.Host, defaultPort), strings.TrimSuffix(host, defaultPort))
}

// IsPrivateHost reports whether a host, in lower case and without a port, is an address or a name that
// nobody can register. The owner of any other name can point it at this machine (DNS rebinding).
func IsPrivateHost(host string) bool {
	_, err := netip.ParseAddr(host)
	if err == nil || !strings.Contains(host, ".") {
		return true
	}
	return slices.ContainsFunc([]string{".localhost", ".local", ".internal", ".svc"}, func(private string) bool {
		return strings.HasSuffix(host, private)
	})
}

// IsBrowser goes by the headers that a page cannot keep its browser from sending. has reports whether
// the request has a header, whose name is in lower case.
func IsBrowser(has func(name string) bool, userAgent []byte) bool {
	switch {
	case has("sec-fetch-site"), has("origin"), has("referer"):
		return true
	case has("sec-fetch-mode"):
		return false // This is Node's fetch. A browser sends both Sec-Fetch fields or neither.
	}
	return has("accept-language") || bytes.HasPrefix(userAgent, []byte("Mozilla/"))
}

// Hostname returns a host in lower case, without its port and its final dot.
func Hostname(hostAndPort string) string {
	u := url.URL{Host: strings.ToLower(hostAndPort)}
	return strings.TrimSuffix(u.Hostname(), ".")
}
