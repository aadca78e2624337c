// Package link derives TLS credentials for NATS from a shared secret, so that no certificate
// files are needed.
//
// The secret yields an Ed25519 certificate authority and a server name. Each process signs its own
// certificate with that authority, and crypto/tls verifies it in the ordinary way.
package link

import (
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/hex"
	"math/big"
	"sync"
	"time"
)

// These constants and the labels in derive are part of the protocol. With other values, releases
// could not connect to each other, and stored stamps would be foreign.
const (
	salt   = "api-proxy link 1"
	rounds = 600_000
)

// Key is a secret and the credentials that derive from it. The derivation takes about 0.1 s and
// runs once, at the first call of Stamp or TLS. A Key is safe for concurrent use.
type Key struct {
	secret      func() string // A function keeps the secret out of formatted values.
	credentials func() credentials
}

type credentials struct {
	serverName, stamp string
	authority         *x509.CertPool
	certificate       tls.Certificate
}

// NewKey returns the key of a secret. It derives nothing yet.
func NewKey(secret string) *Key {
	return &Key{
		secret:      func() string { return secret },
		credentials: sync.OnceValue(func() credentials { return derive(secret) }),
	}
}

// Secret returns the secret, which is the NATS password.
func (k *Key) Secret() string { return k.secret() }

// Stamp marks a configuration that a node has received under this secret. It keeps the data of
// different clusters apart, but any holder of the secret can compute it.
func (k *Key) Stamp() string { return k.credentials().stamp }

// TLS returns new settings for either end of a connection, which trust only holders of the secret.
// A server must show the certificate only to clients that ask for ServerName, because anyone else
// could test guesses of the secret against it.
func (k *Key) TLS() *tls.Config {
	c := k.credentials()
	return &tls.Config{
		MinVersion: tls.VersionTLS13, ServerName: c.serverName,
		RootCAs: c.authority, Certificates: []tls.Certificate{c.certificate},
	}
}

func derive(secret string) credentials {
	master := must(pbkdf2.Key(sha256.New, secret, []byte(salt), rounds, sha256.Size))
	expand := func(label string, size int) []byte { return must(hkdf.Expand(sha256.New, master, label, size)) }
	c := credentials{
		serverName: hex.EncodeToString(expand("name", 16)) + ".invalid",
		stamp:      hex.EncodeToString(expand("stamp", 16)),
		authority:  x509.NewCertPool(),
	}

	// The certificates are always valid, so that a wrong clock cannot break the link.
	from, until := time.Unix(0, 0), time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC)
	signer := ed25519.NewKeyFromSeed(expand("authority", ed25519.SeedSize))
	authority := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: salt}, SubjectKeyId: []byte{1}, NotBefore: from, NotAfter: until,
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	signed := must(x509.CreateCertificate(rand.Reader, authority, authority, signer.Public(), signer))
	authority = must(x509.ParseCertificate(signed))
	c.authority.AddCert(authority)

	public, private, _ := ed25519.GenerateKey(nil) // The default source never fails.
	leaf := &x509.Certificate{
		SerialNumber: big.NewInt(2), DNSNames: []string{c.serverName}, NotBefore: from, NotAfter: until,
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	signed = must(x509.CreateCertificate(rand.Reader, leaf, authority, public, signer))
	c.certificate = tls.Certificate{Certificate: [][]byte{signed}, PrivateKey: private}
	return c
}

// must panics on an error, which only a wrong constant in derive can cause.
func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
