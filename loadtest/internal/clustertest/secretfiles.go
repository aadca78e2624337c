package clustertest

import (
	"crypto/x509"
	"math/big"
	"os"
	"path/filepath"
	"testing"
	"time"

	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/testkit/certtest"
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
	template := x509.Certificate{SerialNumber: big.NewInt(serial), NotAfter: time.Now().Add(life), IPAddresses: certtest.Loopback}
	certPEM, keyPEM := certtest.PEM(certtest.Issue(template, nil))
	return string(certPEM), string(keyPEM)
}

// Renew writes a new certificate to NAME.crt and NAME.key, and returns their paths.
func (f Files) Renew(name string, serial int64, life time.Duration) (certFile, keyFile string) {
	f.t.Helper()
	cert, key := f.Certificate(serial, life)
	return f.Write(name+".crt", cert), f.Write(name+".key", key)
}
