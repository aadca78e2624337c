package cli

import (
	"os"
	"path/filepath"
)

// Reload calls reload and tells systemd about it. A signal has no result, so ExecReload of the
// units waits for the file reload-result in the service's runtime directory.
func Reload(reload func() error) {
	Notify(ServiceReloading)
	err := reload()
	Notify(ServiceReady)
	dir := os.Getenv("RUNTIME_DIRECTORY")
	if dir == "" {
		return
	}
	result := "reloaded\n"
	if err != nil {
		result = "the reload was refused; the service's log says why\n"
	}
	_ = os.WriteFile(filepath.Join(dir, "reload-result"), []byte(result), 0o600) // Without it, ExecReload times out.
}
