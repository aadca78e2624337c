package durable

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
)

// ErrInUse is in the error of Lock if another process holds the lock.
var ErrInUse = errors.New("API Proxy is already running with the data directory")

// Lock creates a data directory, and keeps other processes off it until unlock is called or this process
// ends. Two processes would overwrite each other's totals, so call it before any write.
//
// It locks the named file in dir, or dir itself if name is empty. A file system without locks is no error.
// unlock is never nil, and may be called again.
func Lock(dir, name string) (unlock func(), err error) {
	f, err := openLock(dir, name)
	if err != nil {
		return func() {}, err
	}
	if isHeldByAnother := tryLock(f); isHeldByAnother {
		_ = f.Close()
		return func() {}, fmt.Errorf("%w %s; stop that process first, or give each its own --data-dir; a stopping process holds the directory until it has finished draining", ErrInUse, dir)
	}
	return sync.OnceFunc(func() {
		release(f)
		_ = f.Close()
	}), nil
}

func openLock(dir, name string) (*os.File, error) {
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return nil, fmt.Errorf("cannot create the data directory: %w; choose another one with --data-dir", err)
	}
	path := filepath.Join(dir, name)
	f, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o644) // NFS locks only a file that is open for writing.
	if err != nil {
		f, err = os.Open(path) // It is a folder, or a file that a start as root has left.
	}
	if err != nil {
		return nil, fmt.Errorf("cannot open the data directory: %w; give it to this user with chown -R", err)
	}
	return f, nil
}
