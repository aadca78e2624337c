package config

import "strings"

// EgressProxy is an HTTP proxy that leads to providers, trace collectors and webhooks.
type EgressProxy struct {
	// FromEnv takes HTTPS_PROXY and NO_PROXY of each node in place of URL and NoProxy.
	FromEnv  bool       `json:"from_env"`
	URL      string     `json:"url"`
	Username *SecretRef `json:"username"`
	Password *SecretRef `json:"password"`
	// NoProxy are reached directly: domains with all names below them, addresses and ranges.
	NoProxy []string `json:"no_proxy"`
}

// EgressProxyText is an EgressProxy as the document has it.
type EgressProxyText struct {
	FromEnv      bool     `json:"from_env,omitempty"`
	URL          string   `json:"url,omitempty"`
	UsernameEnv  string   `json:"username_env,omitempty"`
	UsernameFile string   `json:"username_file,omitempty"`
	PasswordEnv  string   `json:"password_env,omitempty"`
	PasswordFile string   `json:"password_file,omitempty"`
	NoProxy      []string `json:"no_proxy,omitempty"`
}

// MarshalJSON writes the references as the document has them.
func (e EgressProxy) MarshalJSON() ([]byte, error) {
	s := secretText(e.Username, e.Password, nil)
	return encode(EgressProxyText{e.FromEnv, e.URL, s.UsernameEnv, s.UsernameFile, s.PasswordEnv, s.PasswordFile, e.NoProxy})
}

// UpstreamTLS names PEM files on the nodes.
type UpstreamTLS struct {
	// CAFile replaces the system's certificate authorities for this provider.
	CAFile string `json:"ca_file,omitempty"`
	// CertFile and KeyFile are the client certificate.
	CertFile string `json:"cert_file,omitempty"`
	KeyFile  string `json:"key_file,omitempty"`
}

func (r *report) egressProxy(path string, e *EgressProxy) {
	const remedy = `write {url: "http://host:3128"} or {from_env: true}`
	switch {
	case e == nil:
		return
	case e.FromEnv && (e.URL != "" || e.NoProxy != nil):
		r.refuse(path, "from_env cannot be combined with url or no_proxy", remedy)
	case e.FromEnv:
	case strings.Contains(e.URL, "@"):
		r.refuse(child(path, "url"), "must not contain a user name or password", "use username_env and password_env")
	default:
		if u, problem := parseUpstream(strings.TrimSuffix(e.URL, "/")); problem != nil || u.Scheme != "http" || u.Path != "" {
			r.refuse(child(path, "url"), "is not the http URL of a proxy", remedy)
		}
	}
	if e.Password != nil && e.Username == nil {
		r.refuse(path, "has a password without a user name", "add username_env or username_file")
	}
	for _, s := range []namedSecret{{"username", e.Username}, {"password", e.Password}} {
		if s.ref != nil {
			r.secret(path, s)
		}
	}
	for i, host := range e.NoProxy {
		if !madeOf(host, alphanumeric+"-_.:/*[]", 260) || strings.Contains(host, "://") {
			r.refuse(item(child(path, "no_proxy"), i), "is not a valid host", "write one such as example.com, 10.0.0.0/8 or host:8443")
		}
	}
}

func (r *report) upstreamTLS(path string, p *Provider) {
	t := p.TLS
	if t == nil {
		return
	}
	if (t.CertFile == "") != (t.KeyFile == "") {
		r.refuse(path, "cert_file and key_file must be set together", "set both or neither")
	}
	if strings.ContainsFunc(t.CAFile+t.CertFile+t.KeyFile, isControl) || strings.Contains(t.CAFile+t.CertFile+t.KeyFile, "-----") {
		r.refuse(path, "takes paths of files, not their contents", "put each PEM text into a file on the nodes")
	}
	if strings.HasPrefix(p.Upstream, "http:") && p.Accounts == nil {
		r.warn(path, "has no effect: the upstream is plain http", "use https, or remove it")
	}
}
