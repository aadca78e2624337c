package deploy_test

import (
	"errors"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
)

// The scripts beside those of the stack, for tests and measurements, run with the
// programs that they call played as docker is: each is a call that may wait at the
// gate. It notes its process, so that a test sees whether it was left behind.

// tools are the programs and what they do.
var tools = map[string]func(f *fakeDocker) error{
	"make": func(f *fakeDocker) error { return f.write(strconv.Itoa(os.Getpid()), "make") },
	"k6":   func(f *fakeDocker) error { return f.write(strconv.Itoa(os.Getpid()), "k6") },
	"apt-get": func(f *fakeDocker) error {
		_, err := os.Stat(os.Getenv("POLICY_RC_D"))
		return err // servers would be started
	},
	"allinone": func(f *fakeDocker) error {
		if err := f.write(strconv.Itoa(os.Getpid()), "allinone"); err != nil {
			return err
		}
		end := make(chan os.Signal, 1)
		signal.Notify(end, syscall.SIGTERM)
		<-end
		return nil
	},
	"curl": func(f *fakeDocker) error { // whether something listens
		if f.exists("stranger") || f.alive("allinone") {
			return nil
		}
		return errors.New("connection refused")
	},
}

// alive reports whether a program that has noted its process is there.
func (f *fakeDocker) alive(name string) bool {
	pid, err := strconv.Atoi(f.read(name))
	return err == nil && syscall.Kill(pid, 0) == nil
}

// script copies a script of the project, and puts the tools where it finds them.
func (h *host) script(path string) {
	h.t.Helper()
	text, err := os.ReadFile(filepath.Join("..", path))
	h.must(err)
	at := filepath.Join(h.root, path)
	h.must(os.MkdirAll(filepath.Dir(at), 0o700))
	h.writeExecutable(at, text)
	self, err := os.Executable()
	h.must(err)
	for name := range tools {
		h.t.Cleanup(func() { // of a script that has left it behind
			if h.alive(name) {
				pid, _ := strconv.Atoi(h.read(name))
				_ = syscall.Kill(pid, syscall.SIGKILL)
			}
		})
		for _, dir := range []string{filepath.Join(filepath.Dir(h.dir), "bin"), filepath.Join(h.root, "bin")} {
			h.must(os.MkdirAll(dir, 0o700))
			if err := os.Symlink(self, filepath.Join(dir, name)); !errors.Is(err, os.ErrExist) {
				h.must(err)
			}
		}
	}
}

func (h *host) policy() string { return filepath.Join(h.tmp, "policy-rc.d") }

// What keeps the servers of Debian's packages from starting is there for the time of
// an installation only, and never in place of the machine's own.
func TestInstall(t *testing.T) {
	for _, way := range []string{"", "Ctrl-C", "TERM", "hang-up", "KILL"} {
		for n := 1; n <= 2; n++ {
			h := newHost(t)
			h.script(".ci/install")
			if way != "" {
				if reached, finished := h.broken(way, n, "before", "../.ci/install", "a", "b"); !reached || finished {
					t.Fatalf("%s at call %d: reached %v, finished %v", way, n, reached, finished)
				}
			}
			if way == "" || way == "KILL" {
				h.run("../.ci/install", "a", "b")
			}
			if left, _ := os.ReadDir(h.tmp); len(left) > 0 {
				t.Errorf("%s at call %d: left behind: %v", way, n, left)
			}
		}
	}
	h := newHost(t)
	h.script(".ci/install")
	const own = "#!/bin/sh\n# the machine's own\nexit 101\n"
	h.writeExecutable(h.policy(), []byte(own))
	h.run("../.ci/install", "a")
	if text, err := os.ReadFile(h.policy()); err != nil || string(text) != own {
		t.Errorf("the machine's own policy: %q %v", text, err)
	}
}

// A signal to the checks ends what they have started too.
func TestChecksEnd(t *testing.T) {
	for way := range ways {
		if way == "KILL" {
			continue
		}
		h := newHost(t)
		h.script(".ci/run")
		h.script(".ci/stand-ins")
		// Whatever this machine lacks, installing it does nothing.
		h.writeExecutable(filepath.Join(h.root, ".ci", "install"), []byte("#!/bin/sh\n"))
		h.writeExecutable(filepath.Join(h.root, ".ci", "bare"), []byte("#!/bin/sh\nexec make\n"))
		// A background step after the build lasts until its signal. It is no numbered call, because it has no place in their order.
		h.writeExecutable(filepath.Join(filepath.Dir(h.dir), "bin", "nice"), []byte("#!/bin/sh\n[ \"$4\" = build ] || exec allinone\n"))
		reached, finished := h.broken(way, 2, "after", "../.ci/run")
		if alive := h.alive("make") || h.alive("allinone"); !reached || finished || alive {
			t.Errorf("%s: reached %v, finished %v, a step is alive: %v", way, reached, finished, alive)
		}
		if n := h.calls(); n > 2 {
			t.Errorf("%s: it went on to call %d", way, n)
		}
	}
}

// A run of k6 that is ended leaves nothing running and no files.
func TestLoadEnds(t *testing.T) {
	for way := range ways {
		if way == "KILL" {
			continue
		}
		h := newHost(t)
		h.script("loadtest/k6/run.sh")
		reached, finished := h.broken(way, 1, "after", "../loadtest/k6/run.sh", "smoke", "load")
		if !reached || finished || h.alive("allinone") || h.alive("k6") {
			t.Errorf("%s: reached %v, finished %v, all-in-one %v, k6 %v", way, reached, finished, h.alive("allinone"), h.alive("k6"))
		}
		if left, _ := os.ReadDir(h.tmp); len(left) > 0 {
			t.Errorf("%s: left behind: %v", way, left)
		}
	}
	h := newHost(t)
	h.script("loadtest/k6/run.sh")
	h.run("../loadtest/k6/run.sh", "smoke", "load")
	if h.alive("allinone") || h.calls() != 2 {
		t.Errorf("all-in-one %v, %d calls", h.alive("allinone"), h.calls())
	}
	// The all-in-one of a run that was killed must not be measured in place of its own.
	h.must(h.write("", "stranger"))
	if s := h.start("../loadtest/k6/run.sh", "smoke"); s.wait() == nil || !strings.Contains(s.out.String(), "port 18080 already") || h.calls() != 2 {
		t.Errorf("%s", s.out.String())
	}
}

// Every script is one that a shell can read, and has what a linter asks for.
func TestShellcheck(t *testing.T) {
	tool, err := exec.LookPath("shellcheck")
	if err != nil {
		if os.Getenv("CI") != "" {
			t.Fatal("shellcheck is not installed, and in CI nothing is skipped")
		}
		t.Skip("SKIP: shellcheck is not installed (apt-get install shellcheck)")
	}
	for _, script := range []string{"deploy/backup.sh", "deploy/restore.sh", "deploy/rollout.sh", "deploy/apply.sh", "deploy/preflight.sh", ".ci/run", ".ci/bare", ".ci/lint", ".ci/install", ".ci/stand-ins", "loadtest/k6/run.sh", "loadtest/bench/peers.sh"} {
		cmd := exec.Command(tool, "-x", "-P", "SCRIPTDIR", "-S", "warning", filepath.Base(script))
		cmd.Dir = filepath.Join("..", filepath.Dir(script))
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("%s: %v\n%s", script, err, out)
		}
	}
}
