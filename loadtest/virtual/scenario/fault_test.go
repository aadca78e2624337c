package scenario

import (
	"context"
	"os"
	"slices"
	"time"

	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/loadtest/internal/seeded"
)

type faultKind string

const (
	delayLink         faultKind = "slow link to NATS"
	stallLink         faultKind = "stalled link to NATS"
	partition         faultKind = "partition"
	slowStore         faultKind = "slow store"
	stallController   faultKind = "stalled controller"
	restartController faultKind = "stopped controller"
	crashController   faultKind = "crashed controller"
	restartNode       faultKind = "stopped node"
	crashNode         faultKind = "crashed node"
	vanishNode        faultKind = "vanished node"
	replaceNode       faultKind = "replaced node"
	crashAll          faultKind = "crash of the controller and the first node"
	wakeAll           faultKind = "wake-up of all machines after an hour"
	renameProvider    faultKind = "renamed provider"
	renameAccount     faultKind = "renamed account"
	renameWindows     faultKind = "renamed windows"
	changeLimit       faultKind = "changed limit"
	backUp            faultKind = "backup"
	restoreBackup     faultKind = "restored backup"
	loseStore         faultKind = "lost store"
	failUnbilled      faultKind = "provider that fails some attempts"
	failBilled        faultKind = "provider that fails some attempts and bills them"
)

// fault begins at a time, and is repaired after its length. A program starts again then.
type fault struct {
	kind       faultKind
	node       int
	at, length time.Duration
	// changeLimit gives the window with this index that limit.
	window, limit int
}

// silencesNode reports whether the controller does not hear f.node during the fault.
func (f fault) silencesNode() bool {
	return slices.Contains(nodeCrashes, f.kind) || slices.Contains([]faultKind{stallLink, partition, restartNode, crashAll}, f.kind)
}

func (f fault) end() time.Duration { return f.at + f.length }

var (
	linkFaults       = []faultKind{delayLink, stallLink, stallLink, partition}
	controllerFaults = []faultKind{slowStore, stallController, restartController, crashController}
	nodeCrashes      = []faultKind{crashNode, vanishNode, replaceNode}
	renames          = []faultKind{renameProvider, renameAccount, renameWindows}
	edits            = slices.Concat(renames, []faultKind{changeLimit})
	storeLosses      = []faultKind{restoreBackup, loseStore}
	// controllerStops also stop NATS.
	controllerStops   = []faultKind{restartController, crashController, crashAll, backUp, restoreBackup, loseStore}
	controllerOutages = slices.Concat(controllerStops, []faultKind{slowStore, stallController})
)

// drawFaults draws a sequence for each link, one for the controller and one for the nodes. The
// faults of different sequences may overlap.
func drawFaults(d seeded.Dice, s scenario, length time.Duration) (all []fault) {
	sequence := func(kinds []faultKind, node, count int) {
		var at time.Duration
		for range count {
			at += d.UpTo(length / time.Duration(count))
			f := fault{kind: seeded.Pick(d, kinds...), node: node, at: at, length: d.UpTo(seeded.Pick(d, time.Second, 3*time.Second, 6*time.Second))}
			all = append(all, f)
			at += f.length
		}
	}
	if s.nodes == 0 {
		sequence([]faultKind{restartNode, crashNode}, 0, 1+d.IntN(2))
		return all
	}
	if d.OneIn(2) {
		for node := range s.nodes {
			sequence(linkFaults, node, d.IntN(4))
		}
	}
	sequence(controllerFaults, 0, seeded.Pick(d, 0, 0, 1, 2))
	sequence(slices.Concat(nodeCrashes, []faultKind{restartNode}), d.IntN(s.nodes), seeded.Pick(d, 0, 0, 1, 2))
	for _, f := range all {
		// The node then takes usage to its end of which the controller has not heard.
		if slices.Contains(nodeCrashes, f.kind) && d.OneIn(2) {
			all = append(all, fault{kind: partition, node: f.node, at: max(f.at-d.UpTo(2*time.Second), 0), length: 2 * time.Second})
		}
	}
	return all
}

// drawCrashesOfAll crashes the controller and the first node together. With one node, they are
// apiproxy run.
func drawCrashesOfAll(d seeded.Dice, length time.Duration) (all []fault) {
	var at time.Duration
	count := 1 + d.IntN(3)
	for range count {
		f := fault{kind: crashAll, at: at + d.UpTo(length/time.Duration(count)), length: d.UpTo(2 * time.Second)}
		all = append(all, f)
		at = f.end()
	}
	return all
}

// without returns the faults of all other kinds.
func (s scenario) without(kinds ...faultKind) []fault {
	return slices.DeleteFunc(slices.Clone(s.faults), func(f fault) bool { return slices.Contains(kinds, f.kind) })
}

// count is how many faults of those kinds the scenario has.
func (s scenario) count(kinds ...faultKind) (n int) {
	for _, f := range s.faults {
		if slices.Contains(kinds, f.kind) {
			n++
		}
	}
	return n
}

func (r *run) begin(f fault) {
	r.Note("BEGIN %s (node %d)", f.kind, f.node+1)
	c := r.cluster
	if f.kind == "" || f.node >= len(c.Nodes) || (r.nodes == 0 && slices.Contains(controllerOutages, f.kind)) {
		r.t.Fatalf("a scenario with nodes: %d cannot have the fault %+v; nodes count from 0", r.nodes, f)
	}
	switch f.kind {
	case delayLink:
		c.Link(f.node).Delay(300 * ms)
	case stallLink:
		c.Link(f.node).Hold()
	case partition:
		c.Link(f.node).Cut()
		c.ProbeLink(f.node).Cut()
	case slowStore:
		c.StoreLink().Delay(50 * ms)
	case stallController:
		c.StallController()
	case restartController:
		rig.Must(r.t, c.StopController(context.Background()))
	case crashController:
		r.noteCrash(controller)
		c.CrashController()
	case restartNode:
		r.route(f.node, "")
		rig.Must(r.t, c.Nodes[f.node].Stop(context.Background()))
	case crashNode:
		r.noteCrash(f.node)
		c.CrashNode(f.node)
	case vanishNode, replaceNode:
		r.noteCrash(f.node)
		c.VanishNode(f.node)
	case crashAll:
		r.begin(fault{kind: crashController})
		r.begin(fault{kind: crashNode})
	case renameProvider, renameAccount, renameWindows, changeLimit:
		r.edit(f)
	case backUp:
		rig.Must(r.t, c.StopController(context.Background()))
		r.backUp()
	case restoreBackup:
		rig.Must(r.t, c.StopController(context.Background()))
		r.restore()
	case loseStore:
		r.begin(fault{kind: crashController})
		rig.Must(r.t, os.RemoveAll(r.storeDir()))
	case failUnbilled, failBilled:
		r.setFailure(f.kind)
	case wakeAll:
		c.ControllerHost().Suspend(time.Hour)
		for node := range c.Nodes {
			c.NodeHost(node).Suspend(time.Hour)
		}
	}
}

func (r *run) repair(f fault) {
	c := r.cluster
	switch f.kind {
	case delayLink:
		c.Link(f.node).Delay(r.linkDelay())
	case stallLink, partition:
		c.Link(f.node).Heal()
		c.ProbeLink(f.node).Heal()
	case slowStore:
		c.StoreLink().Delay(storeDelay)
	case stallController:
		c.ResumeController()
	case failUnbilled, failBilled:
		r.setFailure("")
	case restartController, crashController, backUp, restoreBackup, loseStore:
		rig.Must(r.t, c.StartController())
	case restartNode, crashNode, vanishNode:
		rig.Must(r.t, c.RestartNode(f.node))
		r.attach(f.node)
	case crashAll:
		r.repair(fault{kind: crashController})
		r.repair(fault{kind: crashNode})
	case replaceNode:
		c.ReplaceNode(f.node)
		r.attach(f.node)
	}
	r.Note("END %s (node %d)", f.kind, f.node+1)
}
