//go:build linux

package model

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"
)

// event is a fault, or an operation that stops or starts processes. It ends with everything
// running again. It calls act once, while the cluster is degraded if the API works then.
type event struct {
	name        string
	controllers int  // that it needs; 0 = any number
	crash       bool // reserved units may be lost
	do          func(r *run, act func())
}

const (
	grow     = "grow to three controllers"
	fullDisk = "fill the leader's disk"
)

var events = []event{
	{"restart a node", 0, false, func(r *run, act func()) { r.withoutNode(r.stop, act) }},
	{"restart the leader", 3, false, func(r *run, act func()) { r.withoutLeader(r.stop, act) }},
	{"restart the only controller", 1, false, func(r *run, act func()) { r.withoutLeader(r.stop, act) }},
	{grow, 1, false, func(r *run, act func()) { r.resize(3); act() }},
	{"shrink to one controller", 3, false, func(r *run, act func()) { r.resize(1); act() }},
	{"add a node and remove another", 0, false, (*run).replaceNode},
	{"replace a node and its disk without a leader", 1, false, (*run).disposeOfNode},
	{"lose a node's machine", 0, true, (*run).loseNode},
	{"restore a backup", 1, true, (*run).restoreBackup},
	{"kill a node", 0, true, func(r *run, act func()) { r.withoutNode((*server).Kill, act) }},
	{"kill the leader", 3, true, func(r *run, act func()) { r.withoutLeader((*server).Kill, act) }},
	{"kill all controllers and a node", 0, true, (*run).blackout},
	{"freeze a node", 0, true, func(r *run, act func()) { r.freeze(act, r.anyNode()) }},
	{"freeze the leader and a node", 3, true, func(r *run, act func()) { r.freeze(act, r.leader(), r.anyNode()) }},
	{"lose the only store", 1, true, (*run).loseStore},
	{"lose the leader's machine", 3, true, func(r *run, act func()) { r.withoutLeader(r.destroy, act) }},
	{"lose two controllers", 3, true, (*run).loseMajority},
	{fullDisk, 3, true, (*run).fillDisk},
}

func (r *run) startNode(n *server) { r.must(n.Start()) }
func (r *run) stop(s *server)      { r.must(s.Stop()) }

// destroy kills a server and empties its data directory, which may be a mount point.
func (r *run) destroy(s *server) {
	s.Kill()
	entries, err := os.ReadDir(s.Dir)
	r.must(err)
	for _, e := range entries {
		r.must(os.RemoveAll(filepath.Join(s.Dir, e.Name())))
	}
}

// anyNode picks a node for an event: one of the older release, if the run has such nodes.
func (r *run) anyNode() *server {
	all := slices.DeleteFunc(healthy(r.nodes), func(n *server) bool { return n.Program != *olderNode })
	n := all[r.random.IntN(len(all))]
	r.note("  %s", n.Name)
	return n
}

// stillServed checks that the healthy nodes serve paid traffic while a fault lasts.
func (r *run) stillServed() {
	for _, n := range healthy(r.nodes) {
		r.eventually(n.Name+" serves during the fault", func() error { return r.serves(n, metered) })
	}
}

func (r *run) withoutNode(end func(*server), act func()) {
	n := r.anyNode()
	end(n)
	act()
	r.stillServed()
	r.startNode(n)
}

func (r *run) withoutLeader(end func(*server), act func()) {
	end(r.leader())
	if r.size == 1 {
		r.startControllers()
	}
	act()
	r.stillServed()
	r.startControllers()
}

func (r *run) replaceNode(act func()) {
	old := r.anyNode()
	r.startNode(r.nodes[slices.IndexFunc(r.nodes, func(n *server) bool { return !n.Running() })])
	act()
	r.stop(old)
}

// resize goes from one controller to three or back, as the manual says.
func (r *run) resize(size int) {
	if size == 0 || size == r.size {
		return
	}
	r.note("from %d controllers to %d", r.size, size)
	r.stop(r.controllers[0])
	r.size = size
	r.startControllers()
	r.eventually("the first controller is ready", func() error { _, err := r.status(r.controllers[0]); return err })
	for _, c := range r.controllers[size:] {
		r.stop(c)
	}
	r.converge()
}

// restoreBackup puts back a copy that lacks the newest usage, under running nodes.
func (r *run) restoreBackup(act func()) {
	c, backup := r.controllers[0], r.t.TempDir()
	r.stop(c)
	r.must(os.CopyFS(backup, os.DirFS(c.Dir)))
	r.startControllers()
	r.stillServed()
	r.destroy(c)
	r.must(os.CopyFS(c.Dir, os.DirFS(backup)))
	r.startControllers()
	act()
}

// blackout restarts a node while no controller runs: it has only its own files to go by.
func (r *run) blackout(act func()) {
	n := r.anyNode()
	for _, s := range append(healthy(r.controllers), n) {
		s.Kill()
	}
	r.startNode(n)
	// It resumes its saved leases after half a second, unless they were too new to be saved.
	end := time.Now().Add(3 * time.Second)
	r.eventually("the node has had its chance", func() error {
		if err := r.serves(n, keyed); time.Now().Before(end) {
			return err
		}
		return nil
	})
	r.startControllers()
	act()
}

func (r *run) freeze(act func(), all ...*server) {
	for _, s := range all {
		r.must(s.Signal(syscall.SIGSTOP))
		s.faulty = true
	}
	act()
	r.stillServed()
	for _, s := range all {
		r.must(s.Signal(syscall.SIGCONT))
		s.faulty, r.thawed = false, true
	}
}

func (r *run) loseStore(act func()) {
	c := r.controllers[0]
	c.Kill()
	r.must(os.RemoveAll(filepath.Join(c.Dir, "nats")))
	r.startControllers()
	act()
}

// loseMajority goes on with the first controller alone, as the manual says.
func (r *run) loseMajority(act func()) {
	left := r.controllers[0]
	r.destroy(r.controllers[1])
	r.destroy(r.controllers[2])
	left.Kill()
	r.must(os.RemoveAll(filepath.Join(left.Dir, "nats-cluster")))
	r.size = 1
	r.startControllers()
	act()
}

func (r *run) fillDisk(act func()) {
	c := r.leader()
	ballast := filepath.Join(c.Dir, "ballast")
	if err := os.WriteFile(ballast, make([]byte, diskSize), 0o600); !errors.Is(err, syscall.ENOSPC) {
		r.t.Fatalf("the disk is not full: %v", err)
	}
	c.faulty = true
	r.leader()
	act()
	r.stillServed()
	r.must(os.Remove(ballast))
	c.faulty = false
}
