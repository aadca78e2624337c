package upstream

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"net"
	"syscall"
	"testing"
)

func TestFailedConnectionNamesTheHostsEntry(t *testing.T) {
	loopback, remote := &net.TCPAddr{IP: net.IPv6loopback}, &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1)}
	refused := func(peer net.Addr) error { return &net.OpError{Op: "dial", Addr: peer, Err: syscall.ECONNREFUSED} }
	issuedBy := func(name string) error {
		chain := []*x509.Certificate{{Issuer: pkix.Name{CommonName: name}}}
		return &TLSError{Err: &tls.CertificateVerificationError{UnverifiedCertificates: chain}}
	}
	for name, c := range map[string]struct {
		host string
		peer net.Addr
		err  error
		want string
	}{
		"intercept on loopback":  {"api.example", loopback, issuedBy("API Proxy ABCDEFGHIJKLMNOP"), leadsToIntercept},
		"an own authority":       {"api.example", remote, issuedBy("API Proxy Internal CA"), ""},
		"intercept by an alias":  {"api.example", remote, issuedBy("API Proxy ABCDEFGHIJKLMNOP"), leadsToIntercept},
		"another local server":   {"api.example", loopback, issuedBy("Other"), leadsToLoopback},
		"intercept has stopped":  {"api.example", nil, refused(loopback), leadsToLoopback},
		"provider's certificate": {"api.example", remote, issuedBy("Other"), ""},
		"provider refuses":       {"api.example", nil, refused(remote), ""},
		"localhost":              {"localhost:8443", nil, refused(loopback), ""},
		"below localhost":        {"mock.Localhost.", nil, refused(loopback), ""},
		"address":                {"[::1]", nil, refused(loopback), ""},
	} {
		target, err := ParseTarget("https://" + c.host)
		if err != nil {
			t.Fatal(err)
		}
		if got := EgressDetail(target.DirectError(c.peer, c.err)); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
