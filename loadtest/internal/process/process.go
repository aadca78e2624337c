// Package process runs the programs of API Proxy as processes, for tests that
// kill, freeze and restart them. It is a thin layer over the module's internal rig.
package process

import (
	"os/exec"

	"apiproxy.internal/loadtest/internal/rig"
)

// Clean removes the programs; call it at the end of TestMain.
func Clean() { rig.Clean() }

// Process is a running program. Its methods are safe for simultaneous use.
type Process struct{ *rig.Process }

// RunFile starts a program. Its environment is env alone.
func RunFile(path string, env []string, args ...string) (*Process, error) {
	p, err := rig.Run(path, env, args...)
	if err != nil {
		return nil, err
	}
	return &Process{p}, nil
}

// RunFile is [RunFile] on a machine of a network.
func (m *Machine) RunFile(path string, env []string, args ...string) (*Process, error) {
	if _, err := exec.LookPath("ip"); err != nil {
		return nil, ErrNoNetwork
	}
	line := append(m.wrapper(), path)
	return RunFile(line[0], env, append(line[1:], args...)...)
}

// wrapper is a command that becomes the program after it, on this machine.
func (m *Machine) wrapper() []string { return []string{"ip", "netns", "exec", m.space} }

// startServer starts a server and returns its process.
func startServer(s *rig.Server) (*Process, error) {
	if err := s.Start(); err != nil {
		return nil, err
	}
	return &Process{s.Process}, nil
}
