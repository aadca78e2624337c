package envfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"sync"
	"syscall"

	"apiproxy.internal/shared/files/secretfile"
)

// File is a .env file, which need not exist.
type File struct {
	Path string
	mu   sync.Mutex      // A signal and the controller may load the file at once.
	set  map[string]bool // These variables come from the file, not from the real environment.
}

// Find returns the .env file in dir, or in the current folder if only that has one.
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

// ownVariable matches the variables that the proxy uses with any configuration. Without one of them
// it might be open to others, or bypass an egress proxy.
var ownVariable = regexp.MustCompile(`^(APIPROXY_.*|(?i:https?_proxy|no_proxy)|SSL_CERT_(FILE|DIR))$`)

// maxWarnings keeps a long value without quotes, such as a certificate, from filling the screen.
const maxWarnings = 5

// Read returns the variables of the file, and leaves the environment as it is. An application may
// share the file, so an unreadable line is an error only if it sets one of the proxy's own variables.
func (f *File) Read() (map[string]string, error) {
	variables, _, err := f.read(nil)
	return variables, err
}

// Check returns warnings for a file that everybody may read and for the lines that Read leaves out, or an
// error if one of them sets a needed variable. needed may be nil.
func (f *File) Check(needed func(name string) bool) (warnings []string, err error) {
	_, skipped, err := f.read(needed)
	if info, statErr := os.Stat(f.Path); statErr == nil && info.Mode().IsRegular() && info.Mode()&0o004 != 0 {
		warnings = append(warnings, fmt.Sprintf("every user of this machine may read the keys in %s. Run: chmod o-rw %[1]s", f.Path))
	}
	for i, line := range skipped {
		if i == maxWarnings {
			return append(warnings, fmt.Sprintf("%s: more lines are ignored, %d in all", f.Path, len(skipped))), nil
		}
		warnings = append(warnings, fmt.Sprintf("%s: line %d is ignored; if the proxy needs it: %v", f.Path, line.number, line.reason))
	}
	return warnings, err
}

func (f *File) read(needed func(name string) bool) (map[string]string, []unreadable, error) {
	text, err := secretfile.Read(f.Path, secretfile.MaxBundle)
	if errors.Is(err, fs.ErrPermission) {
		return nil, nil, fmt.Errorf("%w; let this user or its group read the file, for the Debian service with: chgrp api-proxy .env && chmod 640 .env", err)
	}
	// A folder named .env is usually a virtual environment of Python.
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.EISDIR) {
		return nil, nil, err
	}
	variables, skipped, err := parse(string(text))
	if err != nil {
		return nil, nil, fmt.Errorf("%s: %w", f.Path, err)
	}
	for _, line := range skipped {
		if ownVariable.MatchString(line.name) || (needed != nil && needed(line.name)) {
			return nil, nil, fmt.Errorf("%s: line %d: %w", f.Path, line.number, line.reason)
		}
	}
	return variables, skipped, nil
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
