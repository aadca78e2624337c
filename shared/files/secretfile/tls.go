package secretfile

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"sync"
	"sync/atomic"
)

// TLS keeps the last usable certificate and authorities of PEM files, so that a renewal that is
// half done, or has failed, changes nothing. Its methods are safe for concurrent use.
type TLS struct {
	CA, Cert, Key string // Paths, which may be empty.

	files       Watcher
	parsing     sync.Mutex
	certificate atomic.Pointer[tls.Certificate]
	authorities atomic.Pointer[x509.CertPool]
}

// Load reads the files now, at the start or for a reload.
func (t *TLS) Load() error {
	t.files.Reload()
	return t.parse()
}

// Run follows the files until ctx ends, and calls changed with the result of each replacement.
// It returns at once if there are no files.
func (t *TLS) Run(ctx context.Context, changed func(error)) {
	if t.CA != "" || t.Cert != "" {
		t.files.Run(ctx, func([]string) { changed(t.parse()) })
	}
}

// Certificate is nil if none was loaded. Its Leaf is set.
func (t *TLS) Certificate() *tls.Certificate { return t.certificate.Load() }

// Authorities is nil if none were loaded.
func (t *TLS) Authorities() *x509.CertPool { return t.authorities.Load() }

func (t *TLS) parse() error {
	t.parsing.Lock()
	defer t.parsing.Unlock()
	var caErr error
	if t.CA != "" {
		var pool *x509.CertPool
		pool, caErr = t.files.Authorities(t.CA)
		if caErr == nil {
			t.authorities.Store(pool)
		}
	}
	if t.Cert == "" {
		return caErr
	}
	pair, err := t.files.KeyPair(t.Cert, t.Key)
	if err != nil {
		return err
	}
	t.certificate.Store(&pair)
	return caErr
}
