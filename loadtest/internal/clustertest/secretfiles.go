package clustertest

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"apiproxy.internal/loadtest/internal/rig"
)

// Files is a directory of secrets.
type Files struct {
	t   testing.TB
	dir string
}

// NewFiles makes an empty directory for one test.
func NewFiles(t testing.TB) Files { return Files{t, t.TempDir()} }

// Path is that of a file in the directory.
func (f Files) Path(name string) string { return filepath.Join(f.dir, name) }

// Write replaces a file, and returns its path.
func (f Files) Write(name, text string) string {
	f.t.Helper()
	rig.Must(f.t, os.WriteFile(f.Path(name), []byte(text), 0o600))
	return f.Path(name)
}

// Remove deletes a file.
func (f Files) Remove(name string) {
	f.t.Helper()
	rig.Must(f.t, os.Remove(f.Path(name)))
}

// Certificate returns a new self-signed certificate for 127.0.0.1 and its key, both as PEM.
func (f Files) Certificate(serial int64, life time.Duration) (cert, key string) {
	f.t.Helper()
	public, private, err := ed25519.GenerateKey(rand.Reader)
	rig.Must(f.t, err)
	template := &x509.Certificate{SerialNumber: big.NewInt(serial), NotAfter: time.Now().Add(life), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}
	certDER, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	rig.Must(f.t, err)
	keyDER, err := x509.MarshalPKCS8PrivateKey(private)
	rig.Must(f.t, err)
	encode := func(kind string, der []byte) string {
		return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
	}
	return encode("CERTIFICATE", certDER), encode("PRIVATE KEY", keyDER)
}

// Renew writes a new certificate to NAME.crt and NAME.key, and returns their paths.
func (f Files) Renew(name string, serial int64, life time.Duration) (certFile, keyFile string) {
	f.t.Helper()
	cert, key := f.Certificate(serial, life)
	return f.Write(name+".crt", cert), f.Write(name+".key", key)
}
