package rig

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"sync"
	"syscall"
	"time"
)

// Process is a running program. Its methods are safe for simultaneous use.
type Process struct {
	cmd    *exec.Cmd
	ended  chan struct{}
	output output
}

// output collects what a program says.
type output struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (o *output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.Write(p)
}

func (o *output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.String()
}

// Run starts a program, whose environment is env alone. On Linux it ends with this process.
func Run(path string, env []string, args ...string) (*Process, error) {
	return start(env, append([]string{path}, args...))
}

func start(env, line []string) (*Process, error) {
	p := &Process{cmd: exec.Command(line[0], line[1:]...), ended: make(chan struct{})}
	p.cmd.Env = append([]string{}, env...)
	p.cmd.Stderr = &p.output // standard output has the access log, if anything
	dieWithUs(p.cmd)
	started := make(chan error)
	go func() {
		// Linux kills the program when the thread that started it ends, so the thread must stay.
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		err := p.cmd.Start()
		started <- err
		if err == nil {
			_ = p.cmd.Wait() // the exit code says it
			close(p.ended)
		}
	}()
	if err := <-started; err != nil {
		return nil, err
	}
	return p, nil
}

// PID is the number of the process.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// Output is what the program has said on standard error so far.
func (p *Process) Output() string { return p.output.String() }

// Find waits until the output matches and returns the first group.
func (p *Process) Find(pattern *regexp.Regexp) (string, error) {
	var match []string
	ended := false
	Poll(context.Background(), Patience, 2*time.Millisecond, func() bool {
		ended = p.Ended()
		match = pattern.FindStringSubmatch(p.Output())
		return match != nil || ended
	})
	switch {
	case match != nil:
		return match[1], nil
	case ended:
		return "", fmt.Errorf("the program has ended:\n%s", p.Output())
	}
	return "", fmt.Errorf("waited in vain for %v:\n%s", pattern, p.Output())
}

// Signal sends a signal.
func (p *Process) Signal(s syscall.Signal) error { return p.cmd.Process.Signal(s) }

// Ended reports whether the program has ended.
func (p *Process) Ended() bool {
	select {
	case <-p.ended:
		return true
	default:
		return false
	}
}

// Wait waits for the end and returns the exit code, -1 after a signal.
func (p *Process) Wait() (int, error) {
	select {
	case <-p.ended:
		return p.cmd.ProcessState.ExitCode(), nil
	case <-time.After(Patience):
		return 0, fmt.Errorf("the program does not end:\n%s", p.Output())
	}
}

// Stop asks the program to end, and kills it if it does not. The error is for an
// end that was not clean.
func (p *Process) Stop() error {
	if p.Ended() {
		return nil
	}
	_ = p.Signal(syscall.SIGCONT)
	err := p.Signal(syscall.SIGTERM)
	code, waitErr := p.Wait()
	if waitErr != nil {
		p.Kill()
	} else if code != 0 && !errors.Is(err, os.ErrProcessDone) {
		return fmt.Errorf("exit code %d:\n%s", code, p.Output())
	}
	return waitErr
}

// Kill ends the program at once, as kill -9 does.
func (p *Process) Kill() {
	_ = p.cmd.Process.Kill()
	<-p.ended
}
