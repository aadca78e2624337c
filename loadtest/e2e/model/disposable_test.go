//go:build linux

package model

import (
	"fmt"
	"slices"
	"syscall"
	"time"

	"apiproxy.internal/shared/status"
)

// startSuccessor starts a node with a new id and an empty disk at the address of an ended one.
func (r *run) startSuccessor(n *server) {
	r.destroy(n)
	r.load.Lock()
	n.Name += "-next"
	r.load.Unlock()
	r.startNode(n)
}

// disposeOfNode stops a node while no controller runs. Its goodbye waits for the next leader, so
// that nothing is lost.
func (r *run) disposeOfNode(act func()) {
	n := r.anyNode()
	r.stop(r.controllers[0])
	r.must(n.Signal(syscall.SIGTERM))
	r.startControllers()
	code, err := n.Wait()
	r.must(err)
	if code != 0 {
		r.t.Fatalf("%s exits with %d", n.Name, code)
	}
	act()
	r.startSuccessor(n)
}

// loseNode freezes a node until it is given up. Its address does not refuse, so its death is never
// proven, and only lost_after can free its shares.
func (r *run) loseNode(act func()) {
	r.lostAfter = 5 * time.Second
	r.publish()
	r.converge()

	n := r.anyNode()
	r.must(n.Signal(syscall.SIGSTOP))
	r.eventually("the leader gives up "+n.Name, func() error {
		doc, err := r.status(r.leader())
		if err != nil {
			return err
		}
		remains := func(x status.Node) bool { return x.ID == n.Name && x.State != status.Gone }
		if slices.ContainsFunc(doc.Nodes, remains) || len(doc.Withheld) > 0 {
			return fmt.Errorf("nodes: %+v, withheld: %+v", doc.Nodes, doc.Withheld)
		}
		return nil
	})
	n.Kill()
	act()
	r.stillServed()

	r.lostAfter = 0
	r.publish()
	r.startSuccessor(n)
}
