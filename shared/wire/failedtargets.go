package wire

import "strings"

// FailedTargets counts the nodes at which each GET target has failed, so that one broken page is one
// failure in the cluster too. A node lists its targets as hashes, separated by spaces.
type FailedTargets map[string]int

// Count adds a node's failures and their targets, or takes them out with sign -1. It returns by how
// much that changes the cluster's failures.
func (t FailedTargets) Count(failures int, targets string, sign int) int {
	before := len(t)
	for target := range strings.FieldsSeq(targets) {
		if failures == 0 {
			break
		}
		failures--
		t[target] += sign
		if t[target] == 0 {
			delete(t, target)
		}
	}
	return sign*failures + len(t) - before
}
