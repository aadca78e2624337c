package deploy_test

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
)

// pausedApply runs make apply up to its n-th change, which waits until resume is called.
func (h *host) pausedApply(n int, changed ...string) (s *script, resume func()) {
	h.t.Helper()
	for _, service := range changed {
		h.must(h.write("", "changed", service))
	}
	return h.paused("apply.sh", n)
}

func (h *host) paused(name string, n int) (s *script, resume func()) {
	h.t.Helper()
	h.must(h.write(fmt.Sprint(n, " before"), "gate"))
	reached, proceed := h.pipe("reached"), h.pipe("go")
	h.t.Cleanup(func() { reached.Close(); proceed.Close() })
	s = h.start(name)
	h.must(reached.SetReadDeadline(s.deadline))
	_, err := reached.Read(make([]byte, 1))
	h.must(err)
	return s, func() { proceed.WriteString(".") }
}

func TestInterruptedApplyFinishesItsReplacement(t *testing.T) {
	if testing.Short() {
		t.Skip("too long for -short")
	}
	t.Parallel()
	for name, row := range map[string]struct {
		call        int
		signal      syscall.Signal
		lacksSetsid bool
		want        string
	}{
		"the controller":    {1, syscall.SIGINT, false, "Still to be replaced: nginx-lb.\napply: interrupted"},
		"the balancer":      {3, syscall.SIGINT, false, "after that\napply: interrupted"},
		"a closed terminal": {3, syscall.SIGHUP, false, "run make apply again"},
		"macOS":             {3, syscall.SIGINT, true, "run make apply again"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := newHost(t)
			if row.lacksSetsid {
				h.fill(map[string]string{"deploy/stack.sh": strings.ReplaceAll(readText(t, "stack.sh"), "setsid", "no-setsid")})
			}
			s, resume := h.pausedApply(row.call, "control-plane", "nginx-lb")
			h.must(syscall.Kill(-s.cmd.Process.Pid, row.signal))
			resume()
			if s.wait() == nil || !strings.Contains(s.out.String(), row.want) {
				t.Errorf("%s", s.out.String())
			}
			h.runs()
			h.clean()
		})
	}
}

func TestOneRunAtATime(t *testing.T) {
	if testing.Short() {
		t.Skip("too long for -short")
	}
	t.Parallel()
	h := newer(t)
	h.fill(map[string]string{fmt.Sprint(".running.", os.Getpid()): ""}) // Another program has the id of a killed run.
	first, _ := h.pausedApply(2, "api-proxy")
	for _, name := range []string{"apply.sh", "rollout.sh"} {
		second := h.start(name)
		if second.wait() == nil || !strings.Contains(second.out.String(), "already running") || h.calls() != 2 {
			t.Errorf("%s: %s", name, second.out.String())
		}
	}
	h.must(syscall.Kill(-first.cmd.Process.Pid, syscall.SIGKILL))
	_ = first.wait()
	h.run("apply.sh")
	h.replaced()
	h.clean()
}

// A backup has stopped the controller on purpose.
func TestApplyDoesNotDisturbABackup(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	backup, resume := h.paused("backup.sh", 2)
	apply := h.start("apply.sh")
	if apply.wait() == nil || !strings.Contains(apply.out.String(), "already running") || h.calls() != 2 {
		t.Error(apply.out.String())
	}
	resume()
	h.must(backup.wait())
	h.runs()
	h.clean()
}

func TestApplyRunsWhileABackupCompresses(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	gzip, err := exec.LookPath("gzip")
	h.must(err)
	h.writeExecutable(h.path("..", "bin", "gzip"), fmt.Appendf(nil, "#!/bin/sh\n'%s' </dev/null >&2 && exec '%s' \"$@\"\n", h.at("deploy/apply.sh"), gzip))
	backup := h.start("backup.sh")
	if err := backup.wait(); err != nil || !strings.Contains(backup.out.String(), "apply: done") {
		t.Errorf("%v: %s", err, backup.out.String())
	}
}
