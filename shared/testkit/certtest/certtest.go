// Package certtest makes certificates for tests. Only a wrong template can fail, and that panics.
package certtest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"net"
	"os"
	"time"
)

// Loopback is the IPAddresses of a server on 127.0.0.1.
var Loopback = []net.IP{net.IPv4(127, 0, 0, 1)}

// Authority returns a new self-signed certificate that can issue others.
func Authority() *tls.Certificate {
	return new(Issue(x509.Certificate{
		Subject: pkix.Name{CommonName: "test authority"}, IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}, nil))
}

// Issue returns a certificate with a new key; without an issuer it is self-signed. Unless the template
// has other times, it is valid from two days ago, and for another hour.
func Issue(template x509.Certificate, issuer *tls.Certificate) tls.Certificate {
	if template.NotBefore.IsZero() {
		template.NotBefore = time.Now().Add(-48 * time.Hour)
	}
	if template.NotAfter.IsZero() {
		template.NotAfter = time.Now().Add(time.Hour)
	}
	key := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	if issuer == nil {
		issuer = &tls.Certificate{Leaf: &template, PrivateKey: key}
	}
	der := must(x509.CreateCertificate(rand.Reader, &template, issuer.Leaf, key.Public(), issuer.PrivateKey))
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: must(x509.ParseCertificate(der))}
}

// PEM encodes a certificate and its key.
func PEM(c tls.Certificate) (cert, key []byte) {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Certificate[0]}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: must(x509.MarshalPKCS8PrivateKey(c.PrivateKey))})
}

// Write stores a certificate and its key as PEM.
func Write(c tls.Certificate, certFile, keyFile string) error {
	cert, key := PEM(c)
	return errors.Join(os.WriteFile(certFile, cert, 0o600), os.WriteFile(keyFile, key, 0o600))
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
