package envfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"syscall"

	"apiproxy.internal/shared/secretfile"
)

// File is a .env file, which need not exist.
type File struct {
	Path string
	mu   sync.Mutex      // A signal and the controller may load the file at once.
	set  map[string]bool // These variables come from the file, not from the real environment.
}

// Find returns the .env in dir or, if only the current folder has one, that one.
func Find(dir string) *File {
	path := filepath.Join(dir, ".env")
	if !isFile(path) && isFile(".env") {
		path = ".env"
	}
	return &File{Path: path, set: map[string]bool{}}
}

func isFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && !info.IsDir()
}

// Read returns the variables of the file, and leaves the environment as it is.
func (f *File) Read() (map[string]string, error) {
	text, err := secretfile.Read(f.Path, secretfile.MaxBundle)
	// A folder named .env is usually a virtual environment of Python.
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.EISDIR) {
		return nil, err
	}
	variables, err := parse(string(text))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", f.Path, err)
	}
	return variables, nil
}

// Preview returns a lookup of the environment as Load would leave it, and changes nothing.
func (f *File) Preview() (func(string) (string, bool), error) {
	variables, err := f.Read()
	if err != nil {
		return nil, err
	}
	return func(name string) (string, bool) {
		f.mu.Lock()
		defer f.mu.Unlock()
		value, inFile := variables[name]
		if f.set[name] || (inFile && os.Getenv(name) == "") {
			return value, inFile
		}
		return os.LookupEnv(name)
	}, nil
}

// Load sets the variables of the file that the real environment leaves unset or empty. A later
// call follows the edits of the file. On an error the environment stays as it was.
func (f *File) Load() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	variables, err := f.Read()
	if err != nil {
		return err
	}
	for name := range f.set {
		_, kept := variables[name]
		if !kept {
			_ = os.Unsetenv(name) // It cannot fail on Unix.
		}
	}
	for name, value := range variables {
		if f.set[name] || os.Getenv(name) == "" {
			f.set[name] = true
			_ = os.Setenv(name, value) // parse lets through no name or value that would fail.
		}
	}
	return nil
}
