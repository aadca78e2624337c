// Package durable writes small files that after a crash or a loss of power are there
// as a whole, or as they were before. It also locks the directory that holds them.
package durable

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// flush makes what was written to a file, or the names in a folder, last; a variable
// for the tests of this package.
var flush = (*os.File).Sync

// Write puts data in the place of the file at path, whose folder exists. On an error
// the file is as it was. It waits for the disk.
func Write(path string, data []byte, mode fs.FileMode) error {
	unfinished, err := Prepare(path, data, mode)
	if err == nil {
		err = Commit(unfinished, path)
	}
	return err
}

// Prepare does what may fail of Write: it writes and flushes the file under another
// name, which it returns. What a crash leaves under that name is overwritten by the
// next Prepare.
func Prepare(path string, data []byte, mode fs.FileMode) (unfinished string, err error) {
	unfinished = path + ".new"
	f, err := create(unfinished, mode)
	if err != nil {
		return "", err
	}
	_, err = f.Write(data)
	if err == nil {
		err = flush(f)
	}
	if closed := f.Close(); err == nil {
		err = closed
	}
	if err != nil {
		_ = os.Remove(unfinished)
	}
	return unfinished, err
}

// WriteUnflushed is Write without the wait for the disk, so a loss of power can damage the file.
func WriteUnflushed(path string, data []byte, mode fs.FileMode) error {
	f, err := create(path+".new", mode)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	if err = errors.Join(err, f.Close()); err != nil {
		return err
	}
	return os.Rename(f.Name(), path)
}

// create opens an empty file. It replaces one that this user may not write, such as one that a start as
// root has left.
func create(path string, mode fs.FileMode) (*os.File, error) {
	const flags = os.O_CREATE | os.O_WRONLY | os.O_TRUNC
	f, err := os.OpenFile(path, flags, mode)
	if errors.Is(err, fs.ErrPermission) && os.Remove(path) == nil {
		return os.OpenFile(path, flags, mode)
	}
	return f, err
}

// Commit gives a prepared file its name, and makes that last.
func Commit(unfinished, path string) error {
	if err := os.Rename(unfinished, path); err != nil {
		return err
	}
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	err = flush(dir)
	return errors.Join(err, dir.Close())
}
