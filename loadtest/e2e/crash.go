package e2e

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing/synctest"

	"apiproxy.internal/loadtest/internal/rig"
)

// CrashNode ends node i as kill -9 does: its connections end, its port refuses, and its directory
// stays as it is at this instant. RestartNode starts it again at the same address.
//
// Like the other crashes it needs virtual time, of which it takes a little. Only one goroutine at
// a time may crash or start the members of a cluster.
func (c *Cluster) CrashNode(i int) {
	c.Client.T.Helper()
	c.crash(nodeName(i), c.NodeHost(i).Kill, func() { c.AbortNode(i) })
}

// VanishNode is CrashNode on a machine that falls silent, so nobody can tell that the node is dead.
func (c *Cluster) VanishNode(i int) {
	c.Client.T.Helper()
	c.crash(nodeName(i), c.NodeHost(i).Vanish, func() { c.AbortNode(i) })
}

// ReplaceNode makes node i vanish and starts one with its id on a new machine, which has an empty
// disk, another address and new links. For another id, call VanishNode and AddNode instead.
func (c *Cluster) ReplaceNode(i int) {
	c.Client.T.Helper()
	c.VanishNode(i)
	rig.Must(c.Client.T, os.RemoveAll(filepath.Join(c.Dir, nodeName(i))))
	c.hosts.mu.Lock()
	delete(c.hosts.byName, nodeName(i))
	c.hosts.mu.Unlock()
	rig.Must(c.Client.T, c.RestartNode(i))
}

// CrashController is CrashNode for the controller and its NATS. StartController starts it again.
func (c *Cluster) CrashController() {
	c.Client.T.Helper()
	c.crash("controller", c.ControllerHost().Kill, c.AbortController)
}

// StallController holds everything between the controller and its store, the nodes and its
// clients until ResumeController. Unlike those of a frozen process, its timers keep running.
func (c *Cluster) StallController() { c.ControllerHost().Stall() }

// ResumeController ends StallController.
func (c *Cluster) ResumeController() { c.ControllerHost().Resume() }

// crash cannot kill goroutines. It lets them end unheard, and then undoes what they wrote.
func (c *Cluster) crash(name string, disconnect, abort func()) {
	c.Client.T.Helper()
	dir := filepath.Join(c.Dir, name)
	saved := dir + ".crashed"
	synctest.Wait() // No other goroutine runs during the copy.
	rig.Must(c.Client.T, os.CopyFS(saved, os.DirFS(dir)))
	disconnect()
	abort()
	synctest.Wait()
	// A copy of these files would look like a restored backup.
	for _, origin := range []string{"origin.json", "node-origin.json"} {
		if err := os.Rename(filepath.Join(dir, origin), filepath.Join(saved, origin)); !errors.Is(err, fs.ErrNotExist) {
			rig.Must(c.Client.T, err)
		}
	}
	rig.Must(c.Client.T, os.RemoveAll(dir))
	rig.Must(c.Client.T, os.Rename(saved, dir))
}
