package durable

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// A file has its name only after its content is on the disk, and Write returns only
// after the name is.
func TestWrite(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "file")
	if err := os.WriteFile(path, []byte("before"), 0o600); err != nil {
		t.Fatal(err)
	}
	content := func(path string) string {
		text, _ := os.ReadFile(path)
		return string(text)
	}
	defer func(was func(*os.File) error) { flush = was }(flush)
	var flushed []string
	flush = func(f *os.File) error {
		flushed = append(flushed, filepath.Base(f.Name())+": "+content(f.Name())+", then "+content(path))
		return f.Sync()
	}
	if err := Write(path, []byte("after"), 0o640); err != nil {
		t.Fatal(err)
	}
	want := []string{"file.new: after, then before", filepath.Base(dir) + ": , then after"}
	if !slices.Equal(flushed, want) {
		t.Errorf("flushed %q, want %q", flushed, want)
	}
	// A disk that fails leaves the file as it was, and nothing beside it.
	broken := errors.New("the disk is broken")
	flush = func(*os.File) error { return broken }
	if err := Write(path, []byte("never"), 0o640); !errors.Is(err, broken) || content(path) != "after" {
		t.Errorf("%v, %q", err, content(path))
	}
	if files, _ := os.ReadDir(dir); len(files) != 1 {
		t.Errorf("left behind: %v", files)
	}
	if err := Write(filepath.Join(dir, "none", "file"), nil, 0o600); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("without a folder: %v", err)
	}
}
