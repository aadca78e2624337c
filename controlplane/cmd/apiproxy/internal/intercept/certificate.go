package intercept

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"apiproxy.internal/shared/files/durable"
)

// newCertificate returns a certificate for exactly these hosts, followed by its new authority.
// The authority's key is discarded, so nobody can sign for another host. Name constraints would
// promise less, because some clients ignore those of a root.
func newCertificate(hosts []string) (tls.Certificate, error) {
	rootKey, rootErr := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err = errors.Join(rootErr, err); err != nil {
		return tls.Certificate{}, err
	}
	id, from := rand.Text()[:16], time.Now().AddDate(0, 0, -1)
	// Nodes recognize this command by the form of the authority's name.
	root := &x509.Certificate{
		Subject: pkix.Name{CommonName: "API Proxy " + id}, NotBefore: from, NotAfter: from.AddDate(10, 0, 0),
		IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true, KeyUsage: x509.KeyUsageCertSign,
		SubjectKeyId: []byte(id), // Python 3.13 refuses a certificate that does not name its issuer's.
	}
	leaf := &x509.Certificate{
		Subject: pkix.Name{Organization: []string{"API Proxy"}}, NotBefore: from, NotAfter: root.NotAfter, DNSNames: hosts,
		BasicConstraintsValid: true, KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	rootDER, rootErr := x509.CreateCertificate(rand.Reader, root, root, rootKey.Public(), rootKey)
	leafDER, err := x509.CreateCertificate(rand.Reader, leaf, root, key.Public(), rootKey)
	return tls.Certificate{Certificate: [][]byte{leafDER, rootDER}, PrivateKey: key}, errors.Join(rootErr, err)
}

// KeptCertificate returns the certificate in file, because running applications trust no other.
// It writes a new one if the file is missing, is for other hosts, or has expired.
func KeptCertificate(file string, hosts []string) (cert tls.Certificate, isNew bool, err error) {
	cert, err = tls.LoadX509KeyPair(file, file)
	if err == nil && len(cert.Certificate) == 2 && slices.Equal(cert.Leaf.DNSNames, hosts) && time.Now().Before(cert.Leaf.NotAfter) {
		return cert, false, nil
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return cert, false, fmt.Errorf("cannot use %s: %w; delete it to get a new certificate", file, err)
	}
	if cert, err = newCertificate(hosts); err != nil {
		return cert, false, err
	}
	key, err := x509.MarshalPKCS8PrivateKey(cert.PrivateKey)
	if err != nil {
		return cert, false, err
	}
	text := append(encode("CERTIFICATE", cert.Certificate...), encode("PRIVATE KEY", key)...)
	return cert, true, durable.Write(file, text, 0o600)
}

func encode(kind string, blocks ...[]byte) (text []byte) {
	for _, der := range blocks {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})...)
	}
	return text
}
