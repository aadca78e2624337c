package secretfile

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"sync"
	"time"

	"apiproxy.internal/shared/files/plain"
)

// watchEvery is the time between two polls, so a new value applies within twice that time.
const watchEvery = time.Second

// Watcher keeps the last good content of each file that was read through it, and polls the
// files for replacements. New content applies once two polls agree, because a file may be
// half written. An empty, missing or unreadable file keeps its content. A pipe is read once.
//
// The zero value is ready for use, and all methods are safe for concurrent use. Read, KeyPair
// and Authorities of a nil Watcher read the files directly.
type Watcher struct {
	// Optional makes an empty or missing file end its value. Set it before the first use.
	Optional bool

	mu    sync.Mutex
	files map[string]*watched
}

type watched struct {
	limit    int
	pipe     bool
	used     bool    // It was read since the last Prune.
	appeared bool    // Read has found the first value, which earlier readers lack.
	accepted content // Read returns it.
	polled   content // The last poll found it.
}

// content is the result of reading a file.
type content struct {
	text []byte
	err  error
}

func (c content) hasValue() bool { return c.err == nil && plain.Trim(string(c.text)) != "" }

func (c content) equal(other content) bool {
	return (c.err == nil) == (other.err == nil) && bytes.Equal(c.text, other.text)
}

// Read returns the accepted content of a file, which the caller must not modify. It reads the
// file on first use, and again while a required file has no value. Errors are as those of Read.
func (w *Watcher) Read(path string, limit int) ([]byte, error) {
	if w == nil {
		return Read(path, limit)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	f := w.files[path]
	if f == nil || (!w.Optional && !f.accepted.hasValue()) {
		known := f != nil
		f = &watched{limit: limit, pipe: isPipe(path)}
		f.accepted.text, f.accepted.err = Read(path, limit)
		f.appeared = known && f.accepted.hasValue()
		f.polled = f.accepted
		if w.files == nil {
			w.files = map[string]*watched{}
		}
		w.files[path] = f
	}
	f.used = true
	return f.accepted.text, f.accepted.err
}

// KeyPair parses a certificate and its key from the accepted content of PEM files.
func (w *Watcher) KeyPair(certFile, keyFile string) (tls.Certificate, error) {
	cert, certErr := w.Read(certFile, MaxBundle)
	key, keyErr := w.Read(keyFile, MaxBundle)
	if err := cmp.Or(certErr, keyErr); err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(cert, key)
}

// Authorities parses certificate authorities from the accepted content of a PEM file.
func (w *Watcher) Authorities(path string) (*x509.CertPool, error) {
	pem, err := w.Read(path, MaxBundle)
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("%s: there is no PEM certificate in it", path)
	}
	return pool, nil
}

// Run polls until ctx ends. It calls changed with the sorted paths whose content it has accepted.
func (w *Watcher) Run(ctx context.Context, changed func(paths []string)) {
	ticker := time.NewTicker(watchEvery)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		if paths := w.poll(); len(paths) > 0 {
			changed(paths)
		}
	}
}

func (w *Watcher) poll() (changed []string) {
	w.readAll(func(path string, f *watched, now content) {
		if f.appeared {
			f.appeared = false
			changed = append(changed, path)
		}
		stable := now.equal(f.polled)
		f.polled = now
		if !stable || now.equal(f.accepted) {
			return
		}
		removed := now.err == nil || errors.Is(now.err, fs.ErrNotExist)
		if now.hasValue() || (w.Optional && removed) {
			f.accepted = now
			changed = append(changed, path)
		}
	})
	slices.Sort(changed)
	return slices.Compact(changed)
}

// Reload accepts the files as they are now, so that an empty or missing one revokes its value.
// Run does not report these changes: the caller reads the files again.
func (w *Watcher) Reload() {
	w.readAll(func(_ string, f *watched, now content) { f.accepted, f.polled = now, now })
}

// Prune forgets the files that were not read since the last Prune.
func (w *Watcher) Prune() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for path, f := range w.files {
		if !f.used {
			delete(w.files, path)
		}
		f.used = false
	}
}

// readAll reads every file but the pipes, and calls visit under the lock. It does not hold the
// lock while it reads, so that a slow disk does not delay Read.
func (w *Watcher) readAll(visit func(path string, f *watched, now content)) {
	w.mu.Lock()
	files := maps.Clone(w.files)
	w.mu.Unlock()
	for path, f := range files {
		if f.pipe || isPipe(path) {
			continue
		}
		var now content
		now.text, now.err = Read(path, f.limit)
		w.mu.Lock()
		visit(path, f, now)
		w.mu.Unlock()
	}
}

// isPipe reports whether reading the file consumes its content. /dev/null, which often stands
// for a revoked secret, is no pipe.
func isPipe(path string) bool {
	info, err := os.Stat(path)
	if err != nil || info.Mode().IsRegular() || info.IsDir() {
		return false
	}
	null, err := os.Stat(os.DevNull)
	return err != nil || !os.SameFile(info, null)
}
