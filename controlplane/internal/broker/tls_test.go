package broker

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"apiproxy.internal/shared/files/secretfile"
	"apiproxy.internal/shared/testkit"
	"apiproxy.internal/shared/testkit/certtest"
	"apiproxy.internal/shared/wire"
)

// authority signs certificates for 127.0.0.1.
type authority struct {
	t    *testing.T
	dir  string
	cert *tls.Certificate
}

func newAuthority(t *testing.T) *authority {
	a := &authority{t: t, dir: t.TempDir(), cert: certtest.Authority()}
	a.write("ca", *a.cert)
	return a
}

func (a *authority) path(name string) string { return filepath.Join(a.dir, name) }

func (a *authority) issue(name string) {
	a.write(name, certtest.Issue(x509.Certificate{Subject: pkix.Name{CommonName: name}, IPAddresses: certtest.Loopback}, a.cert))
}

func (a *authority) write(name string, c tls.Certificate) {
	testkit.Must(a.t, certtest.Write(c, a.path(name+".pem"), a.path(name+".key")))
}

// load reads the files of the certificate "server".
func (a *authority) load(caFile string) *secretfile.TLS {
	files := &secretfile.TLS{CA: caFile, Cert: a.path("server.pem"), Key: a.path("server.key")}
	if err := files.Load(); err != nil {
		a.t.Fatal(err)
	}
	return files
}

func TestTLS(t *testing.T) {
	ca := newAuthority(t)
	ca.issue("server")
	ca.issue("node")
	server := ca.load("")
	trust, show := nats.RootCAs(ca.path("ca.pem")), nats.ClientCert(ca.path("node.pem"), ca.path("node.key"))

	s := open(t, Options{Listen: "127.0.0.1:0", Secret: secret, TLS: server})
	if _, err := dial(s.url, "node-1", secret); err == nil {
		t.Fatal("a client that does not know the authority")
	}
	c, err := dial(s.url, "node-1", secret, trust)
	if err != nil {
		t.Fatal(err)
	}
	c.Close()
	if must(s.Bucket(wire.ConfigBucket).Put(within(t), "k", nil)) == 0 {
		t.Fatal("the controller's own connection needs none")
	}

	server = ca.load(ca.path("ca.pem"))
	s = open(t, Options{Listen: "127.0.0.1:0", Secret: secret, TLS: server})
	if _, err := dial(s.url, "node-1", secret, trust); err == nil {
		t.Fatal("a client without a certificate")
	}
	if c, err = dial(s.url, "node-1", secret, trust, show); err != nil {
		t.Fatal(err)
	}
	c.Close()
	if _, err := dial(s.url, "node-1", "wrong", trust, show); err == nil {
		t.Fatal("a certificate is no secret")
	}

	_, err = Open(within(t), Options{Listen: "127.0.0.1:0", Secret: secret, DataDir: t.TempDir(), TLS: &secretfile.TLS{Cert: "absent", Key: "absent"}})
	if err == nil || !strings.Contains(err.Error(), "--nats-tls-cert") {
		t.Fatalf("no such file: %v", err)
	}
}
