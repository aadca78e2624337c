package balance

import (
	"os"
	"path/filepath"
	"strings"
)

// isReloading reports whether the backend nginx still has workers of its previous configuration.
// They accept requests beside the new ones for at least 100 ms. The frontend nginx is not
// reloaded, so it has the normal number of workers.
func (s *stand) isReloading() bool {
	return s.countWorkers("back.pid") != s.countWorkers("front.pid")
}

func (s *stand) countWorkers(pidFile string) int {
	s.t.Helper()
	content, err := os.ReadFile(filepath.Join(s.dir, pidFile))
	if err != nil {
		s.t.Fatal(err)
	}
	pid := strings.TrimSpace(string(content))
	children, err := os.ReadFile(filepath.Join("/proc", pid, "task", pid, "children"))
	if err != nil {
		s.t.Fatal(err)
	}
	return len(strings.Fields(string(children)))
}
