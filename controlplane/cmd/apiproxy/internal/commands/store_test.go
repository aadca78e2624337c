package commands

import (
	"errors"
	"os"
	"testing"

	"apiproxy.internal/shared/files/durable"
)

func TestNewerContextsAreRefused(t *testing.T) {
	t.Setenv("HOME", t.TempDir())
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	s, err := openStore()
	if err == nil {
		err = errors.Join(s.save(), os.WriteFile(s.path, []byte(`{"format":{"version":99}}`), 0o600))
	}
	if err != nil {
		t.Fatal(err)
	}
	if _, err := openStore(); !errors.Is(err, durable.ErrNewerFormat) {
		t.Errorf("openStore: %v", err)
	}
}
