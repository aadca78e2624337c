//go:build linux

package model

import (
	"flag"
	"slices"

	"apiproxy.internal/shared/config"
)

// make compat sets these flags.
var (
	currentBin = flag.String("current-bin", "", "the directory with the programs of this source; empty = build them")
	olderNode  = flag.String("older-node", "", "the program of a release, which the first two nodes then run")
	schema     = flag.Int("older-schema", config.SchemaLevel(), "the schema level of -older-node")
)

// olderNodes is how many of the three nodes that a run starts with are of the release.
const olderNodes = 2

// The schema levels of the releases tell what their nodes can do.
const (
	sinceFirst     = config.SchemaFirst
	sincePlans     = config.SchemaPlans
	sinceCallers   = 11 // f43711ad
	sinceLostAfter = 12
)

func hasPlans() bool   { return *schema >= sincePlans }
func hasCallers() bool { return *schema >= sinceCallers }

// possibleActions are those that all nodes understand.
func possibleActions() []action {
	return slices.DeleteFunc(slices.Clone(actions), func(a action) bool { return a.since > *schema })
}

// possibleEvents are those that all nodes understand.
func possibleEvents() []event {
	return slices.DeleteFunc(slices.Clone(events), func(e event) bool { return e.since > *schema })
}

// excuseForgetful frees those of the nodes that are of 8555a26 from pauses and disabled keys, until
// they have heard them again. That release has them in memory only, and by name, so it loses them
// at a restart or a rename.
func (r *run) excuseForgetful(nodes ...*server) {
	for _, n := range nodes {
		if *schema < sinceCallers && n.Program == *olderNode {
			r.oracle.excuse(n.Name)
		}
	}
}
