package deploy_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// Log rotation and reloads use "docker-compose kill -s", after which Docker counts a container
// as stopped by hand: with unless-stopped it would stay down after a crash.
func TestSignalsKeepTheRestartPolicy(t *testing.T) {
	files, _ := filepath.Glob("compose.*.yml")
	policy, found := regexp.MustCompile(`(?m)^\s*restart: (\S+)`), 0
	prometheus := regexp.MustCompile(`image: prom/prometheus.*(\n    .*)*`)
	for _, file := range append(files, "../docker-compose.yml") {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		// The same happens without a stop signal, which our own images declare.
		if service := prometheus.FindString(string(text)); service != "" && !strings.Contains(service, "stop_signal:") {
			t.Errorf("%s: Prometheus is reloaded with SIGHUP and needs a stop_signal", file)
		}
		for _, m := range policy.FindAllStringSubmatch(string(text), -1) {
			found++
			if m[1] != "always" {
				t.Errorf("%s has restart: %s, want always", file, m[1])
			}
		}
	}
	if found == 0 {
		t.Error("no service has a restart policy")
	}
}
