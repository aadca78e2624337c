// Package rotation bounds log files that share a disk with the totals of quotas.
//
// A full NAME becomes NAME.auto-1, and older files move up. Only files with these names are ever
// deleted. A log that another program has written to, such as an earlier release, becomes
// NAME.kept-TIME instead. The marker .NAME.auto tells the two apart: it is empty while this package
// writes NAME, and holds the size of NAME afterwards.
package rotation

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"time"
)

const (
	rotatedFiles = 3
	fileMode     = 0o640
)

// Limits are the bounds of one log, in bytes.
type Limits struct {
	FileSize int64 // It must exceed the size of any single write.
	Reserve  int64 // Writes that would leave less free space on the disk are refused.
	// Free returns the free space on the disk of a folder.
	Free func(dir string) int64
}

// Bound takes over a file that is open for appending. A pipe, a device or a symbolic link is the
// operator's arrangement, and is returned as it is. The result is not safe for concurrent use.
func (l Limits) Bound(file *os.File) io.WriteCloser {
	info, err := os.Lstat(file.Name())
	if err != nil || !info.Mode().IsRegular() {
		return file
	}
	return &writer{Limits: l, path: file.Name(), file: file}
}

type writer struct {
	Limits
	path string
	file *os.File
	// The first write sets these, because a writer that is being replaced has closed by then.
	isChecked, isOwn bool
}

// Write puts all of the lines into one file, or refuses them.
func (w *writer) Write(lines []byte) (int, error) {
	size := int64(len(lines))
	if !w.makeRoom(size) {
		return 0, fmt.Errorf("logging is paused until the disk has more than %d MB free", w.Reserve/1e6)
	}
	info, err := w.file.Stat()
	if err != nil {
		return 0, err
	}
	if !w.isChecked {
		w.checkOwner(info.Size())
	}
	if info.Size()+size > w.FileSize {
		if err := w.rotate(info); err != nil {
			return 0, err
		}
	}
	return w.file.Write(lines)
}

// Close closes the current file.
func (w *writer) Close() error {
	if info, err := w.file.Stat(); err == nil && w.isOwn {
		w.mark(strconv.FormatInt(info.Size(), 10))
	}
	return w.file.Close()
}

// checkOwner finds out whether this package has written all of the file. After a crash, only a
// size above the limit reveals another writer.
func (w *writer) checkOwner(size int64) {
	marker, err := os.ReadFile(w.markerName())
	isUnchanged := string(marker) == strconv.FormatInt(size, 10)
	hasCrashed := err == nil && len(marker) == 0 && size <= w.FileSize
	w.isChecked = true
	w.isOwn = size == 0 || isUnchanged || hasCrashed
	if w.isOwn {
		w.mark("")
	}
}

// makeRoom deletes rotated files, the oldest first, until a write leaves the reserve untouched.
func (w *writer) makeRoom(size int64) bool {
	for n := rotatedFiles; w.Free(filepath.Dir(w.path))-size < w.Reserve; n-- {
		if n == 0 {
			return false
		}
		_ = os.Remove(w.rotatedName(n)) // The free space shows whether it has helped.
	}
	return true
}

// rotate continues in a new file. A file that the operator has already renamed is left alone.
func (w *writer) rotate(current fs.FileInfo) error {
	if atPath, err := os.Lstat(w.path); err == nil && os.SameFile(atPath, current) {
		if err := w.moveAside(); err != nil {
			return err
		}
	}
	_ = os.MkdirAll(filepath.Dir(w.path), 0o750) // Someone may have deleted it; OpenFile reports a failure.
	next, err := os.OpenFile(w.path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, fileMode)
	if err != nil {
		return err
	}
	_ = w.file.Close() // Each write has reported its own error.
	w.file = next
	info, err := next.Stat()
	if err == nil {
		w.checkOwner(info.Size())
	}
	return err
}

func (w *writer) moveAside() error {
	if !w.isOwn {
		return os.Rename(w.path, w.path+".kept-"+time.Now().UTC().Format("20060102T150405.000000"))
	}
	for n := rotatedFiles; n > 1; n-- {
		if err := os.Rename(w.rotatedName(n-1), w.rotatedName(n)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return os.Rename(w.path, w.rotatedName(1))
}

// mark ignores a failure, because a log without a marker is merely kept.
func (w *writer) mark(text string) { _ = os.WriteFile(w.markerName(), []byte(text), fileMode) }

func (w *writer) markerName() string {
	return filepath.Join(filepath.Dir(w.path), "."+filepath.Base(w.path)+".auto")
}

func (w *writer) rotatedName(n int) string { return fmt.Sprintf("%s.auto-%d", w.path, n) }
