package upstream

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/url"
	"os"
	"strings"

	"apiproxy.internal/shared/config"
	plaintext "apiproxy.internal/shared/plain"
)

// Route is how a provider's hosts are reached and trusted. The zero value is directly, with the
// system's certificates. Routes are compared with ==, so changed files give new connections.
type Route struct {
	proxy         string // host:port
	httpsOnly     bool
	authorization string
	noProxy       string // separated by commas
	ca, cert, key string // PEM
	// What cannot be read fails the connections that need it, and no other provider's.
	proxyProblem, tlsProblem config.Problem
}

// String hides the secrets.
func (r Route) String() string { return cmp.Or(r.proxy, "direct") }

// NewRoute reads what a document names for a provider.
func NewRoute(doc *config.Document, provider string, lookup func(string) (string, bool)) (r Route) {
	if e := doc.Proxy.EgressProxy; e != nil {
		if err := r.readProxy(e, lookup); err != nil {
			r.proxyProblem = config.Problem{Path: "proxy.egress_proxy", Message: err.Error(), Remedy: "correct it at this node; nothing is sent past the proxy"}
		}
	}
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

func (r *Route) readProxy(e *config.EgressProxy, lookup func(string) (string, bool)) error {
	text := e.URL
	r.noProxy, r.httpsOnly = strings.Join(e.NoProxy, ","), e.FromEnv
	if e.FromEnv {
		either := func(name string) string {
			upper, _ := lookup(name)
			lower, _ := lookup(strings.ToLower(name))
			return plaintext.Trim(cmp.Or(upper, lower))
		}
		text, r.noProxy = either("HTTPS_PROXY"), either("NO_PROXY")
		if text == "" {
			return nil
		}
		if !strings.Contains(text, "://") {
			text = "http://" + text
		}
	}
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" || u.Hostname() == "" {
		return errors.New("HTTPS_PROXY is not of the form http://[user:password@]host:port")
	}
	r.proxy = net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "80"))
	user := u.User.Username()
	password, _ := u.User.Password()
	for secret, ref := range map[*string]*config.SecretRef{&user: e.Username, &password: e.Password} {
		if ref != nil {
			if *secret, err = ref.Resolve(lookup); err != nil {
				return errors.New("its user name or password is not set or cannot be read")
			}
		}
	}
	if user != "" {
		r.authorization = "Basic " + base64.StdEncoding.EncodeToString([]byte(user+":"+password))
	}
	return nil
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

// maxPEM is more than a bundle of all public authorities has.
const maxPEM = 1 << 20

func readPEM(path string) (string, error) {
	file, err := os.Open(path)
	var text []byte
	if err == nil {
		defer func() { _ = file.Close() }() // it was only read
		text, err = io.ReadAll(io.LimitReader(file, maxPEM+1))
	}
	if detail, ok := errors.AsType[*fs.PathError](err); ok {
		return "", detail.Err
	}
	if len(text) == 0 || len(text) > maxPEM {
		return "", errors.New("it is empty, or larger than 1 MiB")
	}
	return string(plaintext.Text(text)), err
}

func (r *Route) trust(c *tls.Config) error {
	if r.ca != "" {
		c.RootCAs = x509.NewCertPool()
		if !c.RootCAs.AppendCertsFromPEM([]byte(r.ca)) {
			return errors.New("ca_file holds no certificate in PEM")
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
