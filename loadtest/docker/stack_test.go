//go:build docker

package docker

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/testkit/porttest"
)

// A stack is a copy of the project, started with ports and a name of its own.
type stack struct {
	t   *testing.T
	dir string
	env []string

	project string
	program string // "docker compose" or "docker-compose"

	proxy, proxy80, control, prometheus, grafana, fake string // host:port
}

// releaseStack unpacks the files of "make dist", on a machine whose only Compose is the current one.
func releaseStack(t *testing.T, project string) *stack {
	t.Helper()
	dist, archive := release(t, "*_compose.tar.gz")
	_, images := release(t, "*_images_*.tar")
	home := t.TempDir()
	must(t, exec.CommandContext(t.Context(), "tar", "-xzf", dist+archive, "-C", home))
	must(t, exec.CommandContext(t.Context(), "docker", "load", "-i", dist+images))
	must(t, exec.CommandContext(t.Context(), "ln", "-s", "/bin/false", filepath.Join(home, "docker-compose")))
	s := stackIn(t, filepath.Join(home, "api-proxy"), project, "docker compose")
	s.env = append(s.env, "PATH="+home+":"+os.Getenv("PATH"))
	// Compose builds these two. With names of their own, stacks that run at once do not replace each other's.
	for _, name := range []string{"init", "nginx-lb"} {
		image := "api-proxy/" + project + "-" + name + ":"
		s.edit("docker-compose.yml", "api-proxy/"+name+":", image)
		s.try("docker", "rmi", image+releaseVersion(t)) // That of an earlier run would hide that it cannot be made.
	}
	return s
}

func releaseVersion(t *testing.T) string {
	t.Helper()
	_, archive := release(t, "*_compose.tar.gz")
	return strings.Split(archive, "_")[1]
}

// sourceStack copies what the repository holds, as a clone would. The machine has both kinds of
// Compose, and the operator uses the old one.
func sourceStack(t *testing.T, project string) *stack {
	t.Helper()
	root := strings.TrimSpace(must(t, exec.Command("git", "rev-parse", "--show-toplevel")))
	dir := t.TempDir()
	// With files that are not committed yet, and without those that are ignored.
	files := exec.Command("sh", "-c", `git ls-files -z --cached --others --exclude-standard | xargs -0 ls -d 2>/dev/null | tar -c -T - | tar -x -C "$0"`, dir)
	files.Dir = root
	must(t, files)
	s := stackIn(t, dir, project, "docker-compose")
	s.env = append(s.env, "VERSION=test", "BUILD_NETWORK=host")
	for _, name := range []string{"GOPROXY", "GOSUMDB"} {
		s.env = append(s.env, name+"="+strings.TrimSpace(must(t, exec.Command("go", "env", name))))
	}
	return s
}

// withPlugin returns a DOCKER_CONFIG in which "docker compose" is the one that the Makefile builds.
// An empty COMPOSE_PLUGIN leaves the machine's own.
func withPlugin(t *testing.T) string {
	t.Helper()
	config := t.TempDir()
	plugin, isSet := os.LookupEnv("COMPOSE_PLUGIN")
	if !isSet {
		t.Fatal("COMPOSE_PLUGIN is not set; run make docker-test")
	}
	if plugin == "" {
		return config
	}
	must(t, exec.CommandContext(t.Context(), "sh", "-c", `mkdir "$0" && ln -s "$1" "$0/docker-compose"`, filepath.Join(config, "cli-plugins"), plugin))
	return config
}

// stackIn prepares the demo in a folder with the Compose files, and removes it when the test ends.
func stackIn(t *testing.T, dir, project, program string) *stack {
	t.Helper()
	s := &stack{t: t, dir: dir, project: project, program: program}
	s.env = append(os.Environ(), "COMPOSE_PROJECT_NAME="+project, "DOCKER_CONFIG="+withPlugin(t))
	s.env = append(s.env, "MAKEFLAGS=") // The flags of make release-check would make the operator's make warn.
	for name, addr := range map[string]*string{
		"PROXY_PORT": &s.proxy, "PROXY_PORT_80": &s.proxy80, "CONTROL_PORT": &s.control,
		"PROMETHEUS_PORT": &s.prometheus, "GRAFANA_PORT": &s.grafana, "FAKEPROVIDER_PORT": &s.fake,
	} {
		port := freePort(t)
		*addr = "127.0.0.1:" + port
		s.env = append(s.env, name+"="+port)
	}
	s.edit(".env.example", "^COMPOSE_FILE=.*", "$0:deploy/compose.demo.yml")
	s.run("install", "-m", "600", ".env.example", ".env")
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the last words of the services:\n%s", s.tryCompose("logs", "--tail", "40"))
		}
		s.tryCompose("--profile", "redis", "down", "-v", "--remove-orphans")
		// The logs are the images' users'.
		s.try("rm", "-rf", "logs")
	})
	return s
}

func freePort(t *testing.T) string {
	t.Helper()
	return strconv.Itoa(porttest.Port(t))
}

func must(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errs
	if err := cmd.Run(); err != nil {
		t.Fatalf("%s: %v\n%s%s", cmd, err, out.String(), errs.String())
	}
	return out.String()
}

func (s *stack) command(name string, args ...string) *exec.Cmd {
	cmd := exec.Command(name, args...)
	cmd.Dir, cmd.Env = s.dir, s.env
	return cmd
}

// run runs a command in the copy; its output is returned.
func (s *stack) run(name string, args ...string) string {
	s.t.Helper()
	if s.t.Failed() { // Later steps would bury the message, and replace the containers whose logs explain it.
		s.t.FailNow()
	}
	began := time.Now()
	out := must(s.t, s.command(name, args...))
	s.t.Logf("%s %s (%.0f s)", name, strings.Join(args, " "), time.Since(began).Seconds())
	return out
}

func (s *stack) compose(args ...string) string {
	s.t.Helper()
	return s.run("env", append(strings.Fields(s.program), args...)...)
}

func (s *stack) tryCompose(args ...string) string {
	return s.try("env", append(strings.Fields(s.program), args...)...)
}

// containers are the ids of all that the stack has, in a fixed order.
func (s *stack) containers() []string {
	return slices.Sorted(strings.FieldsSeq(s.compose("ps", "-aq")))
}

func (s *stack) try(name string, args ...string) string {
	out, _ := s.command(name, args...).CombinedOutput()
	return string(out)
}

// nodes are the ids of the node containers, oldest first.
func (s *stack) nodes() []string {
	return strings.Fields(s.compose("ps", "-q", "api-proxy"))
}

func (s *stack) scale(n int) {
	s.t.Helper()
	s.compose("up", "-d", "--no-recreate", "--scale", fmt.Sprintf("api-proxy=%d", n))
}

// get fetches a page; code 0 is no answer.
func get(url string, header ...string) (int, string) {
	req, err := http.NewRequest(http.MethodGet, url, nil)
	if err != nil {
		return 0, err.Error()
	}
	for i := 0; i+1 < len(header); i += 2 {
		req.Header.Set(header[i], header[i+1])
	}
	client := &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	resp, err := client.Do(req)
	if err != nil {
		return 0, err.Error()
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(resp.Body)
	return resp.StatusCode, string(body)
}

func (s *stack) eventually(what string, ok func() bool) {
	s.t.Helper()
	if !rig.Poll(context.Background(), 90*time.Second, 100*time.Millisecond, ok) {
		s.t.Fatalf("waited in vain: %s", what)
	}
}

// answering waits until n different nodes answer through the balancer.
func (s *stack) answering(n int) {
	s.t.Helper()
	s.eventually(fmt.Sprintf("%d nodes answer", n), func() bool {
		seen := map[string]bool{}
		for range 12 * n {
			code, body := get("http://" + s.proxy + "/ready")
			var answer struct{ Node string }
			if code == 200 && json.Unmarshal([]byte(body), &answer) == nil {
				seen[answer.Node] = true
			}
		}
		return len(seen) == n
	})
}

// ledger is what the oracle counted.
type ledger struct {
	Arrivals int64
	FirstNS  int64 `json:"first_ns"`
	LastNS   int64 `json:"last_ns"`
}

func (s *stack) ledger(provider string) ledger {
	s.t.Helper()
	_, body := get("http://" + s.fake + "/_control/stats")
	var stats map[string]ledger
	if err := json.Unmarshal([]byte(body), &stats); err != nil {
		s.t.Fatalf("%v: %s", err, body)
	}
	return stats[provider]
}

func (s *stack) arrivals(provider string) int64 { return s.ledger(provider).Arrivals }

// spread is the time from the first arrival to the last, in seconds.
func (s *stack) spread(provider string) float64 {
	l := s.ledger(provider)
	return float64(l.LastNS-l.FirstNS) / 1e9
}

func (s *stack) write(name, text string) {
	s.t.Helper()
	if err := os.WriteFile(filepath.Join(s.dir, name), []byte(text), 0o644); err != nil {
		s.t.Fatal(err)
	}
}

func (s *stack) read(name string) string {
	s.t.Helper()
	text, err := os.ReadFile(filepath.Join(s.dir, name))
	if err != nil {
		s.t.Fatal(err)
	}
	return string(text)
}
