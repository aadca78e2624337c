package e2e

import (
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/testkit/porttest"
)

// Redis is the redis-server of this machine, as a process that a test may freeze, end and
// start again.
type Redis struct {
	Port string // of 127.0.0.1

	t       testing.TB
	process *rig.Process
}

// StartRedis runs an empty one until the end of the test.
func StartRedis(t testing.TB) *Redis {
	t.Helper()
	if _, err := exec.LookPath("redis-server"); err != nil {
		Unavailable(t, "redis-server is not installed (Debian: apt-get install redis-server); Redis was not tried")
	}
	r := &Redis{Port: strconv.Itoa(porttest.Port(t)), t: t}
	r.Start()
	t.Cleanup(r.Stop)
	return r
}

// Start runs it, empty.
func (r *Redis) Start() {
	r.t.Helper()
	var err error
	r.process, err = rig.Run("redis-server", nil, "--port", r.Port, "--bind", "127.0.0.1", "--save", "", "--appendonly", "no", "--dir", r.t.TempDir())
	if err != nil {
		r.t.Fatal(err)
	}
	Eventually(r.t, "redis-server answers", func() bool { return strings.Contains(r.Do("ping"), "PONG") }, nil)
}

// Stop ends it at once. Idempotent.
func (r *Redis) Stop() { r.process.Kill() }

// Signal sends a signal.
func (r *Redis) Signal(s syscall.Signal) { _ = r.process.Signal(s) }

// Do sends a command and returns what redis-cli says.
func (r *Redis) Do(command ...string) string {
	out, _ := exec.Command("redis-cli", append([]string{"-p", r.Port}, command...)...).CombinedOutput()
	return string(out)
}

// Contents are all keys and values.
func (r *Redis) Contents() string {
	var all strings.Builder
	for name := range strings.Lines(r.Do("keys", "*")) {
		all.WriteString(name + r.Do("get", strings.TrimSpace(name)))
	}
	return all.String()
}

// Environment is that of a node which uses it.
func (r *Redis) Environment() map[string]string {
	return map[string]string{"REDIS_ENABLED": "true", "REDIS_HOST": "127.0.0.1", "REDIS_PORT": r.Port}
}
