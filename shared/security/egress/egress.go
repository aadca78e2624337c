// Package egress resolves proxy.egress_proxy in a process, so that nodes and controllers agree on
// which connections go through it.
package egress

import (
	"cmp"
	"errors"
	"net"
	"net/netip"
	"net/url"
	"strings"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/files/plain"
	"apiproxy.internal/shared/files/secretfile"
)

// Proxy is an HTTP proxy with its credentials. It can be compared with ==.
type Proxy struct {
	Addr           string // host:port; empty if there is no proxy
	User, Password string
	httpsOnly      bool
	noProxy        string // separated by commas
}

// String hides the credentials.
func (p Proxy) String() string { return cmp.Or(p.Addr, "direct") }

// Resolve reads the variables and files that e names; e may be nil. Bypasses works after an error, too.
func Resolve(e *config.EgressProxy, lookup func(string) (string, bool)) (Proxy, error) {
	return ResolveWith(e, lookup, nil)
}

// ResolveWith is Resolve, but reads files through files, which may be nil.
func ResolveWith(e *config.EgressProxy, lookup func(string) (string, bool), files *secretfile.Watcher) (Proxy, error) {
	if e == nil {
		return Proxy{}, nil
	}
	p := Proxy{noProxy: strings.Join(e.NoProxy, ","), httpsOnly: e.FromEnv}
	text := e.URL
	if e.FromEnv {
		text, p.noProxy = variable("HTTPS_PROXY", lookup), variable("NO_PROXY", lookup)
		if text == "" {
			return p, nil
		}
		if !strings.Contains(text, "://") {
			text = "http://" + text
		}
	}
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" || u.Hostname() == "" {
		return p, errors.New("HTTPS_PROXY is not of the form http://[user:password@]host:port")
	}
	p.Addr = net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "80"))
	p.User = u.User.Username()
	p.Password, _ = u.User.Password()
	for secret, ref := range map[*string]*config.SecretRef{&p.User: e.Username, &p.Password: e.Password} {
		if ref == nil {
			continue
		}
		*secret, err = ref.ResolveWith(lookup, files)
		if err != nil {
			return p, errors.New("its user name or password is not set or cannot be read")
		}
	}
	return p, nil
}

func variable(name string, lookup func(string) (string, bool)) string {
	upper, _ := lookup(name)
	lower, _ := lookup(strings.ToLower(name))
	return plain.Trim(cmp.Or(upper, lower))
}

// Bypasses reports whether the server at addr, a host:port, is exempt from the proxy.
func (p Proxy) Bypasses(scheme, addr string) bool {
	if p.httpsOnly && scheme != "https" {
		return true
	}
	host, port, _ := net.SplitHostPort(strings.ToLower(addr))
	ip, _ := netip.ParseAddr(host)
	for entry := range strings.FieldsFuncSeq(strings.ToLower(p.noProxy), func(c rune) bool { return c == ',' || c == ' ' }) {
		if name, only, err := net.SplitHostPort(entry); err == nil && only == port {
			entry = name
		}
		domain := strings.Trim(entry, "*.[]")
		network, _ := netip.ParsePrefix(entry)
		if entry == "*" || host == domain || (!ip.IsValid() && strings.HasSuffix(host, "."+domain)) || network.Contains(ip) {
			return true
		}
	}
	return false
}
