package upstream

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/egress"
	"apiproxy.internal/shared/secretfile"
)

// Route is how a provider's hosts are reached and trusted. The zero value is directly, with the
// system's certificates. Routes are compared with ==, so changed files give new connections.
type Route struct {
	proxy         egress.Proxy
	ca, cert, key string // PEM
	// What cannot be read fails the connections that need it, and no other provider's.
	proxyProblem, tlsProblem config.Problem
}

// String hides the secrets.
func (r Route) String() string { return r.proxy.String() }

// ProxyRoute is the route to a host that is no provider's: through the egress proxy, if there is one.
func ProxyRoute(doc *config.Document, lookup func(string) (string, bool)) Route {
	proxy, err := egress.Resolve(doc.Proxy.EgressProxy, lookup)
	r := Route{proxy: proxy}
	if err != nil {
		r.proxyProblem = config.Problem{Path: "proxy.egress_proxy", Message: err.Error(), Remedy: "correct it at this node; no request bypasses the proxy"}
	}
	return r
}

// NewRoute reads what a document names for a provider.
func NewRoute(doc *config.Document, provider string, lookup func(string) (string, bool)) Route {
	r := ProxyRoute(doc, lookup)
	if t := doc.Providers[provider].TLS; t != nil {
		if err := r.readTLS(t); err != nil {
			r.tlsProblem = config.Problem{Path: "providers." + provider + ".tls", Message: err.Error(), Remedy: "put the PEM files on this node, then send it SIGHUP"}
		}
	}
	return r
}

// Problems are why connections will fail.
func (r Route) Problems() (all []config.Problem) {
	for _, p := range []config.Problem{r.proxyProblem, r.tlsProblem} {
		if p.Message != "" {
			all = append(all, p)
		}
	}
	return all
}

func (r *Route) readTLS(t *config.UpstreamTLS) (err error) {
	for _, f := range []struct {
		name, path string
		text       *string
	}{{"ca_file", t.CAFile, &r.ca}, {"cert_file", t.CertFile, &r.cert}, {"key_file", t.KeyFile, &r.key}} {
		if f.path == "" {
			continue
		}
		if *f.text, err = readPEM(f.path); err != nil {
			return fmt.Errorf("%s cannot be read: %w", f.name, err)
		}
	}
	return r.trust(new(tls.Config))
}

func readPEM(path string) (string, error) {
	text, err := secretfile.Read(path, secretfile.MaxBundle)
	if detail, ok := errors.AsType[*fs.PathError](err); ok {
		return "", detail.Err
	}
	if len(text) == 0 {
		return "", errors.New("it is empty")
	}
	return string(text), nil
}

func (r *Route) trust(c *tls.Config) error {
	if r.ca != "" {
		c.RootCAs = x509.NewCertPool()
		if !c.RootCAs.AppendCertsFromPEM([]byte(r.ca)) {
			return errors.New("ca_file contains no PEM certificate")
		}
	}
	if r.cert != "" {
		pair, err := tls.X509KeyPair([]byte(r.cert), []byte(r.key))
		if err != nil {
			return fmt.Errorf("cert_file and key_file: %w", err)
		}
		// Servers often do not name the client's authority.
		c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
	}
	return nil
}
