package commands

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/files/durable"
)

// Context is how to reach the controller of one cluster.
type Context struct {
	Server    string `json:"server"`
	Token     string `json:"token,omitempty"`
	TokenFile string `json:"token_file,omitempty"`
	CAFile    string `json:"ca_file,omitempty"`
}

// store is the file with the contexts. It may hold tokens, so it is for its owner
// alone.
type store struct {
	path     string
	Current  string             `json:"current"`
	Contexts map[string]Context `json:"contexts"`
}

const contextsFormat = 1

// openStore reads the file; without one there are no contexts.
func openStore() (*store, error) {
	folder, err := os.UserConfigDir()
	if err != nil {
		return &store{Contexts: map[string]Context{}}, nil // a service without a home; save says so
	}
	s := &store{path: filepath.Join(folder, "apiproxy", "contexts.json"), Contexts: map[string]Context{}}
	info, err := os.Stat(s.path)
	if errors.Is(err, fs.ErrNotExist) {
		return s, nil
	}
	if err != nil {
		return nil, err
	}
	if info.Mode().Perm()&0o077 != 0 {
		return nil, fmt.Errorf("%s is accessible to other users and may contain tokens; run chmod 600 %[1]s", s.path)
	}
	err = durable.Read(s.path, s, contextsFormat)
	if errors.Is(err, durable.ErrNewerFormat) {
		return nil, err
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read the contexts file; fix or remove it: %w", err)
	}
	return s, nil
}

func (s *store) save() error {
	if s.path == "" {
		return errors.New("cannot determine the directory for contexts: set HOME or XDG_CONFIG_HOME")
	}
	if err := os.MkdirAll(filepath.Dir(s.path), 0o700); err != nil {
		return err
	}
	var indented bytes.Buffer
	text, err := durable.Marshal(s, contextsFormat)
	if err == nil {
		err = json.Indent(&indented, text, "", "  ")
	}
	if err != nil {
		return err
	}
	return durable.Write(s.path, append(indented.Bytes(), '\n'), 0o600)
}

// find returns a context, the current one for no name, or the local controller if none
// is current.
func (s *store) find(name string) (Context, error) {
	if name == "" {
		name = s.Current
	}
	if name == "" {
		return Context{Server: local}, nil
	}
	if found, ok := s.Contexts[name]; ok {
		return found, nil
	}
	names := slices.Sorted(maps.Keys(s.Contexts))
	if meant := config.Nearest(name, names); meant != "" {
		return Context{}, misuse("unknown context %q; did you mean %s?", name, meant)
	}
	return Context{}, misuse("unknown context %q; see apiproxy context", name)
}
