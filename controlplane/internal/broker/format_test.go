package broker

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"apiproxy.internal/shared/files/durable"
)

func TestNewerMemberFileIsRefused(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, clusterStore, memberFile)
	if err := errors.Join(os.Mkdir(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(`{"format":{"version":99}}`), 0o600)); err != nil {
		t.Fatal(err)
	}
	if _, err := StartServer(t.Context(), Options{DataDir: dir}); !errors.Is(err, durable.ErrNewerFormat) {
		t.Errorf("StartServer: %v", err)
	}
	if exists(dir, ownStore) {
		t.Error("a store was opened")
	}
}
