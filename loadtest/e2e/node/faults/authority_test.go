package faults

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"os"

	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/testkit/certtest"
)

// authority signs the certificates that a node trusts here.
var authority = certtest.Authority()

// withAuthority makes the authority the only root of the system.
func withAuthority(run func() int) int {
	dir, err := os.MkdirTemp("", "roots")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer os.RemoveAll(dir)
	file, err := rig.WriteTrusted(dir, authority.Leaf.Raw)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	_ = os.Setenv("SSL_CERT_FILE", file)
	_ = os.Setenv("SSL_CERT_DIR", dir)
	return run()
}

// certificate is valid for 127.0.0.1 unless change spoils it; one that is
// selfSigned nobody vouches for.
func certificate(change func(*x509.Certificate), selfSigned bool) tls.Certificate {
	template := x509.Certificate{Subject: pkix.Name{CommonName: "faults"}, IPAddresses: certtest.Loopback}
	if change != nil {
		change(&template)
	}
	if selfSigned {
		return certtest.Issue(template, nil)
	}
	return certtest.Issue(template, authority)
}

// serverTLS is what a good upstream uses; nil if it is not secure.
func serverTLS(secure bool) *tls.Config {
	if !secure {
		return nil
	}
	return &tls.Config{Certificates: []tls.Certificate{certificate(nil, false)}, MinVersion: tls.VersionTLS12}
}
