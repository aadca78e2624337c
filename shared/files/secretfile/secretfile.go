// Package secretfile reads files of secrets, tokens and certificates, with limits on size and time.
package secretfile

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"syscall"
	"time"

	"apiproxy.internal/shared/files/plain"
)

const (
	// MaxSecret is the size limit of a file with one secret.
	MaxSecret = 64 << 10
	// MaxBundle is the size limit of a PEM file or a list of tokens. All public authorities fit in it.
	MaxBundle = 1 << 20

	// pipeTimeout is how long the writer of a pipe has, as in --token-file <(command).
	pipeTimeout = 5 * time.Second
	pollEvery   = 10 * time.Millisecond
)

// Read returns a file of at most limit bytes as UTF-8. Its errors are of type *fs.PathError.
func Read(path string, limit int) ([]byte, error) { return read(path, limit, pipeTimeout) }

func read(path string, limit int, timeout time.Duration) ([]byte, error) {
	// Without O_NONBLOCK, opening a named pipe waits for a writer forever.
	file, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }() // It was only read.
	info, err := file.Stat()
	if err != nil {
		return nil, err
	}
	deadline := time.Now().Add(timeout)
	_ = file.SetReadDeadline(deadline) // Regular files have no deadlines and need none.
	var data bytes.Buffer
	for {
		_, err = data.ReadFrom(io.LimitReader(file, int64(limit+1-data.Len())))
		noWriterYet := err == nil && data.Len() == 0 && info.Mode()&fs.ModeNamedPipe != 0
		pending := noWriterYet || errors.Is(err, syscall.EAGAIN) || errors.Is(err, os.ErrDeadlineExceeded)
		switch {
		case data.Len() > limit:
			return nil, &fs.PathError{Op: "read", Path: path, Err: fmt.Errorf("it is larger than the limit of %d KiB", limit>>10)}
		case pending && time.Now().Before(deadline):
			time.Sleep(pollEvery)
		case pending:
			return nil, &fs.PathError{Op: "read", Path: path, Err: fmt.Errorf("it is a pipe or device that was not written and closed within %s", timeout)}
		case err != nil:
			return nil, err
		default:
			text, err := plain.Text(data.Bytes())
			if err != nil {
				return nil, &fs.PathError{Op: "read", Path: path, Err: err}
			}
			return text, nil
		}
	}
}

// KeyPair reads a certificate and its key from PEM files.
func KeyPair(certFile, keyFile string) (tls.Certificate, error) {
	return (*Watcher)(nil).KeyPair(certFile, keyFile)
}

// Authorities reads certificate authorities from a PEM file.
func Authorities(path string) (*x509.CertPool, error) { return (*Watcher)(nil).Authorities(path) }
