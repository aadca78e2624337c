package broker

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"apiproxy.internal/shared/testkit/waittest"
)

// TestDebian: the server that Debian packages does what the own one does.
func TestDebian(t *testing.T) {
	conf, err := os.ReadFile(example)
	if err != nil {
		t.Fatal(err)
	}
	contract(t, open(t, Options{URL: debian(t, string(conf)), Secret: controllerSecret}), false)
}

// TestDebianUsers: and with the users of a cluster.
func TestDebianUsers(t *testing.T) {
	conf, err := os.ReadFile(users)
	if err != nil {
		t.Fatal(err)
	}
	rest := "listen: 127.0.0.1:4222\njetstream { store_dir: /var/lib/nats }\nmax_payload: 3MB\n"
	s := open(t, Options{URL: debian(t, rest+string(conf)), Secret: controllerSecret})
	testSharing(t, s, "node")
	testAbuse(t, s, "node")
}

// debian runs Debian's nats-server with a configuration, in a folder and at a port of
// its own, and returns its URL.
func debian(t *testing.T, conf string) (url string) {
	t.Helper()
	path, err := exec.LookPath("nats-server")
	if err != nil {
		if os.Getenv("CI") != "" {
			t.Fatal("nats-server is not installed, and in CI nothing is skipped")
		}
		t.Skip("SKIP: nats-server is not installed (apt-get install nats-server)")
	}
	version, err := exec.Command(path, "--version").Output()
	if err != nil {
		t.Fatal(err)
	}
	secrets(t)
	dir := t.TempDir()
	var major, minor int
	_, _ = fmt.Sscanf(strings.TrimSpace(string(version)), "nats-server: v%d.%d", &major, &minor)
	if major == 2 && minor < 10 { // as the example says
		conf = strings.Replace(conf, "sync_interval: always", "", 1)
	}
	conf = strings.Replace(conf, "/var/lib/nats", dir, 1)
	file, log := filepath.Join(dir, "nats-server.conf"), filepath.Join(dir, "nats-server.log")
	if err := os.WriteFile(file, []byte(conf), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(path, "-c", file, "-p", "-1", "--ports_file_dir", dir, "-l", log)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		if text, _ := os.ReadFile(log); t.Failed() {
			t.Logf("nats-server:\n%s", text[max(0, len(text)-5000):])
		}
	})
	var ports struct{ Nats []string }
	waittest.Until(t, "the server says where it listens", func() bool {
		data, err := os.ReadFile(filepath.Join(dir, fmt.Sprintf("nats-server_%d.ports", cmd.Process.Pid)))
		return err == nil && json.Unmarshal(data, &ports) == nil && len(ports.Nats) > 0
	})
	t.Logf("%s at %s", strings.TrimSpace(string(version)), ports.Nats[0])
	return ports.Nats[0]
}
